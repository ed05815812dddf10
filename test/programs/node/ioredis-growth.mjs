// Sends pipelines and transactions with keys of many slots through ioredis's cluster client, until there is a file stop.
// It repeats nothing. Two processes run it, so a transaction that is not atomic gets different sums.
import { existsSync, writeFileSync } from 'node:fs';
import { host, port, done, sleep } from './check.mjs';
import { Cluster } from 'ioredis';

const client = new Cluster([{ host, port }], { slotsRefreshInterval: 500 });
const keys = [...'abcdefgh'];

async function same(name, commands) {
  const replies = await commands.exec();
  const values = new Set(replies.map(([error, value]) => error?.message ?? value));
  if (replies.length !== keys.length || replies[0][0] || values.size !== 1) throw new Error(`${name}: ${[...values]}`);
}

while (!existsSync('stop')) {
  await same('MULTI', keys.reduce((commands, key) => commands.incr(key), client.multi()));
  await same('pipeline', keys.reduce((commands, key) => commands.incr(key + process.argv[2]), client.pipeline()));
  writeFileSync('ran', '');
  await sleep(2);
}
done();
