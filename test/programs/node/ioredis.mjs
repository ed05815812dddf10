// ioredis: strings, pipelines, MULTI, a script as a command, database 1
import { equal, done, host, port } from './check.mjs';
import { Redis } from 'ioredis';

const c = new Redis(port, host);
equal('set', await c.set('a', 1, 'EX', 60), 'OK');
equal('pipeline', await c.pipeline().incr('a').set('b', 'x').mget('a', 'b').exec(), [
  [null, 2],
  [null, 'OK'],
  [null, ['2', 'x']],
]);
equal('multi', await c.multi().incr('a').get('b').exec(), [
  [null, 3],
  [null, 'x'],
]);
c.defineCommand('add', { numberOfKeys: 1, lua: `return redis.call('INCRBY', KEYS[1], ARGV[1])` });
equal('script', await c.add('a', 4), 7);

const one = new Redis({ host, port, db: 1 });
equal('nothing in database 1', await one.get('a'), null);
await one.set('a', 'other');
equal('databases are separate', [await one.get('a'), await c.get('a')], ['other', '7']);
done();
