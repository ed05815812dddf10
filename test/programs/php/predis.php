<?php // php-predis: strings, a pipeline, a transaction, a hash
require __DIR__ . '/check.php';
require 'Predis/autoload.php';

$r = new Predis\Client(['host' => HOST, 'port' => PORT]);
equal('set', (string) $r->set('a', 1, 'EX', 60), 'OK');
equal('incr', $r->incr('a'), 2);
equal('pipeline', $r->pipeline(fn ($p) => $p->set('b', 1)->get('b'))[1], '1');
equal('transaction', $r->transaction(fn ($t) => $t->incr('a')->get('b')), [3, '1']);
$r->hset('h', 'name', 'Ada');
equal('hash', $r->hgetall('h'), ['name' => 'Ada']);
done();
