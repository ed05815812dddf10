// node-resque: immediate and delayed jobs, a worker, statistics
import { equal, done, host, port, once } from './check.mjs';
import { Queue, Scheduler, Worker } from 'node-resque';

const connection = { pkg: 'ioredis', host, port, database: 0 };
const jobs = { add: { perform: async (a, b) => a + b } };
const queue = new Queue({ connection }, jobs);
const worker = new Worker({ connection, queues: ['math'], timeout: 50 }, jobs);
const scheduler = new Scheduler({ connection, timeout: 50 });
for (const part of [queue, worker, scheduler]) {
  part.on('error', (e) => {
    throw e;
  });
  await part.connect();
}
const result = () =>
  new Promise((resolve) => worker.once('success', (q, job, value) => resolve(value)));
let next = result();
await queue.enqueue('math', 'add', [1, 2]);
worker.start();
scheduler.start();
equal('now', await next, 3);
next = result();
await queue.enqueueIn(100, 'math', 'add', [3, 4]);
equal('later', await next, 7);
await worker.end();
equal('statistics', (await queue.stats()).processed, '2');
done();
