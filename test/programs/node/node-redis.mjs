// redis: strings, MULTI, WATCH, a channel, database 1
import { equal, done, url } from './check.mjs';
import { createClient, WatchError } from 'redis';

const c = await createClient({ url }).connect();
const other = await createClient({ url }).connect();
await c.set('a', 1, { EX: 3600 });
equal(
  'parallel',
  await Promise.all([c.incr('a'), c.get('a'), c.ttl('a').then((ttl) => ttl > 3000)]),
  [2, '2', true],
);
equal('multi', await c.multi().incr('a').get('a').exec(), [3, '3']);
await c.watch('a');
await other.set('a', 10);
equal(
  'watch',
  await c
    .multi()
    .set('a', 0)
    .exec()
    .catch((e) => e instanceof WatchError),
  true,
);
equal('not set', await c.get('a'), '10');
const message = new Promise((resolve) =>
  other.subscribe('news', resolve).then(() => c.publish('news', 'hello')),
);
equal('receive', await message, 'hello');
const one = await createClient({ url: url + '/1' }).connect();
equal('nothing in database 1', await one.get('a'), null);
done();
