// @valkey/valkey-glide: strings, a transaction, a script
import { equal, done, host, port } from './check.mjs';
import { GlideClient, Batch, Script } from '@valkey/valkey-glide';

const c = await GlideClient.createClient({ addresses: [{ host, port }], requestTimeout: 30000 });
await c.set('a', '1');
equal('incr', await c.incr('a'), 2);
equal('transaction', await c.exec(new Batch(true).incrBy('a', 3).get('a'), true), [5, '5']);
equal(
  'script',
  await c.invokeScript(new Script(`return {KEYS[1], redis.call('GET', KEYS[1])}`), { keys: ['a'] }),
  ['a', '5'],
);
done();
