// iovalkey: strings, MULTI, SCAN as a stream, a channel
import { equal, done, host, port, once } from './check.mjs';
import Valkey from 'iovalkey';

const c = new Valkey(port, host);
const sub = new Valkey(port, host);
equal('multi', await c.multi().mset('a', 1, 'b', 2).incr('a').exec(), [
  [null, 'OK'],
  [null, 2],
]);
const keys = new Set();
for await (const some of c.scanStream({ count: 1 })) some.forEach((key) => keys.add(key));
equal('scan', [...keys].sort(), ['a', 'b']);
await sub.subscribe('news');
const message = once(sub, 'message');
equal('publish', await c.publish('news', 'hello'), 1);
equal('receive', await message, 'news');
done();
