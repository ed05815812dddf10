// cache-manager: caching a function's result, deleting it, clearing the cache
import { equal, done, url } from './check.mjs';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import KeyvRedis from '@keyv/redis';

const cache = createCache({
  stores: [new Keyv({ store: new KeyvRedis(url), throwOnErrors: true })],
  ttl: 60000,
});
let calls = 0;
const load = () => cache.wrap('k', async () => ({ call: ++calls }));
await load();
equal('from the cache', await load(), { call: 1 });
await cache.del('k');
equal('deleted', await load(), { call: 2 });
await cache.clear();
equal('cleared', await load(), { call: 3 });
done();
