// Sends pipelines and transactions that span many slots until a file named "stop" exists. It never
// retries or reconnects. A phpredis client increments the same keys concurrently, so a transaction
// that is not atomic would see different totals.
import { existsSync, writeFileSync } from 'node:fs';
import { host, port, done, sleep } from './check.mjs';
import { Redis } from 'ioredis';

const client = new Redis({
  host,
  port,
  connectionName: 'ioredis',
  retryStrategy: null,
  maxRetriesPerRequest: 0,
});
const keys = [...'abcdefgh'];

async function same(name, commands, want) {
  const values = (await commands.exec()).map(([error, value]) => error?.message ?? value);
  want ??= Number(values[0]);
  if (values.length !== keys.length || values.some((v) => v !== want)) {
    throw new Error(`${name}: ${values}, want ${want}`);
  }
}

for (let round = 1; !existsSync('stop'); round++) {
  await same(
    'MULTI',
    keys.reduce((commands, key) => commands.incr(key), client.multi()),
  );
  await same(
    'pipeline',
    keys.reduce((commands, key) => commands.incr('own-' + key), client.pipeline()),
    round,
  );
  writeFileSync('ran', '');
  await sleep(2);
}
done();
