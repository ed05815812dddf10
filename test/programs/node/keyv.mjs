// @keyv/redis: single and multiple values, clearing a namespace
import { equal, done, url } from './check.mjs';
import Keyv from 'keyv';
import KeyvRedis from '@keyv/redis';

const open = (namespace) => new Keyv({ store: new KeyvRedis(url), namespace, throwOnErrors: true });
const a = open('a');
const b = open('b');
await a.set('k', { n: 1 }, 60000);
await b.set('k', 'stays');
equal('get', await a.get('k'), { n: 1 });
await a.setMany([
  { key: 'x', value: 1 },
  { key: 'y', value: 2 },
]);
equal('get many', await a.get(['x', 'y']), [1, 2]);
equal('delete', await a.delete('k'), true);
await a.clear();
equal('clear', [await a.get('x'), await b.get('k')], [undefined, 'stays']);
done();
