// @socket.io/redis-adapter: two servers share a room and see each other's clients
import { equal, done, url, once } from './check.mjs';
import { createServer } from 'node:http';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { createAdapter } from '@socket.io/redis-adapter';
import { createClient } from 'redis';

async function start() {
  const pub = await createClient({ url }).connect();
  const sub = await pub.duplicate().connect();
  const http = createServer();
  const server = new Server(http, { adapter: createAdapter(pub, sub) });
  server.on('connection', async (socket) => {
    await socket.join('room');
    socket.emit('joined');
  });
  http.listen(0, '127.0.0.1');
  await once(http, 'listening');
  return { server, port: http.address().port };
}
const a = await start();
const b = await start();
const client = io(`http://127.0.0.1:${a.port}`);
await once(client, 'joined');
while ((await b.server.of('/').adapter.serverCount()) < 2);
const message = once(client, 'hi');
b.server.to('room').emit('hi', 'hello');
equal('receive', await message, 'hello');
equal(
  'sockets',
  (await b.server.fetchSockets()).map((s) => s.id),
  [client.id],
);
done();
