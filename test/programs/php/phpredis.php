<?php // php8.4-redis: strings, a lock, a pipeline, a transaction, a script
require __DIR__ . '/check.php';

$r = new Redis();
$r->connect(HOST, PORT);
equal('set', $r->set('a', 1, ['ex' => 60]), true);
equal('incr', $r->incr('a'), 2);
equal('lock', $r->set('lock', 1, ['nx', 'px' => 60000]), true);
equal('second owner refused', $r->set('lock', 2, ['nx', 'px' => 60000]), false);
equal('pipeline', $r->pipeline()->set('b', 1)->get('b')->exec(), [true, '1']);
equal('mget', $r->mget(['a', 'none', 'b']), ['2', false, '1']);
equal('transaction', $r->multi()->incr('a')->get('b')->exec(), [3, '1']);
equal('script', $r->eval("return redis.call('INCRBY', KEYS[1], ARGV[1])", ['a', 4], 1), 7);
done();
