// Prints how many jobs per second eight BullMQ workers complete while four producers add jobs. The
// workers are faster than the producers, so they often block in BZPOPMIN.
const [libraries, url, ms] = process.argv.slice(-3);
const { Queue, Worker } = require(libraries + '/node/node_modules/bullmq');
const { setTimeout: sleep } = require('node:timers/promises');

const name = `workers-${Date.now()}`;
const connection = { url, maxRetriesPerRequest: null };
const fail = (error) => {
  console.error(error);
  process.exit(1);
};
let completed = 0;
for (let i = 0; i < 8; i++) {
  new Worker(name, async () => {}, { connection, concurrency: 2 }).on('error', fail).on('completed', () => completed++);
}

async function produce(queue) {
  for (;;) await queue.add('job', {}, { removeOnComplete: true });
}
for (let i = 0; i < 4; i++) produce(new Queue(name, { connection })).catch(fail);

(async () => {
  while (completed < 1000) await sleep(10); // warm-up
  const before = completed;
  const began = performance.now();
  await sleep(Number(ms));
  console.log((((completed - before) * 1000) / (performance.now() - began)).toFixed(1));
  process.exit(0);
})();
