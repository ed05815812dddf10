// A BullMQ workload for the cluster growth test. Unlike bullmq-failover.mjs, it never retries or
// reconnects, and it exits on the first error. The worker exits once the producer has finished and
// the queue is empty.
import { appendFileSync, existsSync, writeFileSync } from 'node:fs';
import { host, port, done, sleep } from './check.mjs';
import { Queue, Worker } from 'bullmq';

const connection = {
  host,
  port,
  connectionName: 'bullmq',
  maxRetriesPerRequest: null,
  retryStrategy: () => null,
};
const fail = (error) => {
  console.log('FAIL', error);
  process.exit(1);
};
const queue = new Queue('jobs', { connection }).on('error', fail);

if (process.argv[2] === 'work') {
  await queue.waitUntilReady();
  const worker = new Worker('jobs', async (job) => appendFileSync('ran', job.data + '\n'), {
    connection,
    concurrency: 4,
  });
  worker
    .on('error', fail)
    .on('stalled', fail)
    .on('failed', (_, error) => fail(error));
  while (!existsSync('produced') || (await queue.getJobCountByTypes('waiting', 'active')) > 0) {
    await sleep(50);
  }
} else {
  process.on('exit', () => writeFileSync('produced', ''));
  for (let i = 0; !existsSync('stop'); i++) {
    await queue.add('job', String(i));
    appendFileSync('accepted', i + '\n');
    // Throttle the producer, so that the worker sometimes has to block while waiting for a job.
    await sleep(5);
  }
}
done();
