// Subscribes and loads a rate limiter's scripts once, and then keeps using both. See ../outage.go.
import { setTimeout as sleep } from 'node:timers/promises';
import { RedisStore } from 'rate-limit-redis';

const channel = process.argv[2];
const url = process.env.REDIS_URL;
const ignore = () => {};
const received = (number) => console.log(`ok ${number}`);

let send;
if (channel.startsWith('ioredis')) {
  const { Redis } = await import('ioredis');
  const client = new Redis(url).on('error', ignore);
  send = (...args) => client.call(...args);
  const subscriber = client.duplicate().on('error', ignore);
  subscriber.on('message', (_, number) => received(number)).subscribe(channel);
} else {
  const { createClient, SocketClosedUnexpectedlyError } = await import('redis');
  const connect = () => createClient({ url }).on('error', ignore).connect();
  const client = await connect();
  send = (...args) => client.sendCommand(args);
  // node-redis restores confirmed subscriptions, but does not resend a command after a disconnect.
  const subscribe = (subscriber) =>
    subscriber.subscribe(channel, received).catch((error) => {
      if (!(error instanceof SocketClosedUnexpectedlyError) && !error.syscall) throw error;
      return subscribe(subscriber);
    });
  connect().then(subscribe);
}

const limiter = new RedisStore({ sendCommand: send });
await limiter.init({ windowMs: 60000 });
for (let number = 1; ; number++) {
  await limiter
    .increment(channel)
    .then(() => send('PUBLISH', channel, String(number)))
    .catch(ignore);
  await sleep(50);
}
