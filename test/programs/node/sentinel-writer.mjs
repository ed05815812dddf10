// Pushes numbers onto a list through Sentinel, using the client options that the documentation
// recommends. See ../sentinel.go.
import { setTimeout as sleep } from 'node:timers/promises';

const [library, list, ...addresses] = process.argv.slice(2);
const sentinels = addresses
  .map((address) => address.split(':'))
  .map(([host, port]) => ({ host, port: Number(port) }));
const report = (error) => console.log(String(error));

let push;
if (library === 'ioredis') {
  const { Redis } = await import('ioredis');
  const client = new Redis({
    name: 'mymaster',
    sentinels,
    failoverDetector: true,
    sentinelCommandTimeout: 3000,
  });
  client.on('error', report);
  push = (number) => client.rpush(list, number);
} else {
  const { createSentinel } = await import('redis');
  const client = createSentinel({
    name: 'mymaster',
    sentinelRootNodes: sentinels,
    nodeClientOptions: { socket: { reconnectStrategy: false } },
    sentinelClientOptions: { pingInterval: 1000, socket: { socketTimeout: 5000 } },
  });
  await client.on('error', report).connect();
  push = (number) => client.rPush(list, number);
}

for (let number = 1; ; number++) {
  await push(String(number)).then(
    () => console.log(`ok ${number}`),
    (error) => console.log(`write failed: ${error}`),
  );
  await sleep(10);
}
