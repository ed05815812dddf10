// rate-limit-redis: 2 of 4 HTTP requests pass
import { equal, done, url, once } from './check.mjs';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { RedisStore } from 'rate-limit-redis';
import { createClient } from 'redis';

const client = await createClient({ url }).connect();
const app = express();
app.use(
  rateLimit({
    windowMs: 600000,
    limit: 2,
    store: new RedisStore({ sendCommand: (...args) => client.sendCommand(args) }),
  }),
);
app.get('/', (q, r) => r.send('ok'));
const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
const got = [];
for (let i = 0; i < 4; i++) {
  got.push((await fetch(`http://127.0.0.1:${server.address().port}/`)).status);
}
equal('status', got, [200, 200, 429, 429]);
done();
