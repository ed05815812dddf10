// graphql-redis-subscriptions: event delivery to a callback and an iterator
import { equal, done, host, port } from './check.mjs';
import { RedisPubSub } from 'graphql-redis-subscriptions';

const events = new RedisPubSub({ connection: { host, port } });
const received = new Promise((resolve) =>
  events.subscribe('A', resolve).then(() => events.publish('A', { n: 1 })),
);
equal('callback', await received, { n: 1 });
const iterator = events.asyncIterator('B*', { pattern: true });
const next = iterator.next();
let got;
next.then((v) => {
  got = v;
});
while (!got) {
  // Keep publishing until the iterator has subscribed.
  await events.publish('B2', { n: 2 });
  await new Promise((resolve) => setTimeout(resolve, 10));
}
equal('iterator', got.value, { n: 2 });
done();
