// A BullMQ workload for the failover test. The producer enqueues jobs until a file named "stop"
// exists, and appends the ID of each accepted job to the file "accepted". With the role "work", the
// program runs jobs instead and appends their IDs to the file "ran".
import { appendFileSync, existsSync } from 'node:fs';
import { host, port, sleep } from './check.mjs';
import { Queue, Worker } from 'bullmq';

const connection = { host, port, maxRetriesPerRequest: null, retryStrategy: () => 50 };

async function produce(queue, producer) {
  for (let i = 0; !existsSync('stop'); i++) {
    const id = `${producer}-${i}`;
    while (!(await queue.add('job', id, { jobId: id }).catch(() => sleep(50))));
    appendFileSync('accepted', id + '\n');
  }
}

// Ignore the promise rejections that closed connections cause.
process.on('unhandledRejection', () => {});
if (process.argv[2] === 'work') {
  const worker = new Worker('jobs', async (job) => appendFileSync('ran', job.data + '\n'), {
    connection,
    concurrency: 16,
    maxStalledCount: 1000,
  });
  worker.on('error', () => {});
} else {
  const queue = new Queue('jobs', { connection });
  queue.on('error', () => {});
  await Promise.all(
    Array.from({ length: 4 }, (_, i) => i).map((producer) => produce(queue, producer)),
  );
  process.exit(0);
}
