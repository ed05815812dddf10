// connect-redis: a session counter over HTTP, listing sessions, destroying a session
import { equal, done, url, once } from './check.mjs';
import express from 'express';
import session from 'express-session';
import { RedisStore } from 'connect-redis';
import { createClient } from 'redis';
import { promisify } from 'node:util';

const store = new RedisStore({ client: await createClient({ url }).connect() });
const app = express();
app.use(session({ store, secret: 's', resave: false, saveUninitialized: false }));
app.get('/', (q, r) => r.send(String((q.session.n = (q.session.n ?? 0) + 1))));
app.get('/end', (q, r) => q.session.destroy(() => r.send('end')));
const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
let cookie = '';
const get = async (path) => {
  const r = await fetch(`http://127.0.0.1:${server.address().port}${path}`, {
    headers: { cookie },
  });
  cookie = r.headers.get('set-cookie')?.split(';')[0] ?? cookie;
  return r.text();
};
equal('requests', [await get('/'), await get('/')], ['1', '2']);
equal(
  'all',
  (await promisify(store.all.bind(store))()).map((s) => s.n),
  [2],
);
equal('end', [await get('/end'), await get('/')], ['end', '1']);
done();
