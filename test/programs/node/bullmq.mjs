// bullmq: jobs with retries, delays, priorities and a scheduler; a flow of parent and children
import { equal, done, host, port } from './check.mjs';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';

const connection = { host, port, maxRetriesPerRequest: null };
const queue = new Queue('mail', { connection });
const events = new QueueEvents('mail', { connection });
await events.waitUntilReady();
const jobs = await queue.addBulk([
  { name: 'retry', data: 'a', opts: { attempts: 3, backoff: { type: 'exponential', delay: 100 } } },
  { name: 'delay', data: 'b', opts: { delay: 300 } },
  { name: 'priority', data: 'c', opts: { priority: 5 } },
]);
await queue.upsertJobScheduler('every', { every: 1000000 }, { name: 'tick', data: 'tick' });
const worker = new Worker(
  'mail',
  async (job) => {
    if (job.name === 'retry' && job.attemptsMade === 0) throw new Error('first try');
    return job.data + '!';
  },
  { connection, concurrency: 2 },
);
equal('results', await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [
  'a!',
  'b!',
  'c!',
]);
const flow = await new FlowProducer({ connection }).add({
  name: 'parent',
  queueName: 'mail',
  data: 'p',
  children: [{ name: 'child', queueName: 'mail', data: 'c' }],
});
equal('parent', await flow.job.waitUntilFinished(events), 'p!');
equal('children', Object.values(await flow.job.getChildrenValues()), ['c!']);
await worker.close();
equal('failed', (await queue.getJobCounts()).failed, 0);
done();
