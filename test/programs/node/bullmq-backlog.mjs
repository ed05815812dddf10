// Runs BullMQ's bulk operations on a large backlog while a worker is processing jobs. The
// command-line argument is the number of jobs.
import { equal, done, host, port, sleep } from './check.mjs';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const jobs = Number(process.argv[2]);
const step = 1000;
const connection = { host, port, maxRetriesPerRequest: null };
const queue = new Queue('mail', { connection });
const redis = new Redis(connection);
const data = 'x'.repeat(1500);

// Build the backlog by copying one job into each state, which is much faster than adding and
// running every job.
const first = queue.toKey((await queue.add('mail', data)).id);
const copy = "for _, id in ipairs(ARGV) do redis.call('COPY', KEYS[1], 'bull:mail:' .. id) end";
for (const [state, share] of Object.entries({ delayed: 0.2, failed: 0.2, completed: 0.6 })) {
  for (let n = 0; n < jobs * share; n += step) {
    const ids = Array.from({ length: step }, (_, i) => state + (n + i));
    const key = queue.toKey(state);
    await redis.eval(copy, 1, first, ids);
    // BullMQ uses the low 12 bits of a delayed job's score as a counter.
    const score = state === 'delayed' ? (Date.now() + 3600_000) * 4096 : 1;
    await redis.zadd(
      key,
      ids.flatMap((id) => [score, id]),
    );
  }
}
equal(
  'backlog',
  (await queue.getJobCountByTypes('wait', 'failed', 'completed', 'delayed')) > jobs,
  true,
);

const errors = [];
const worker = new Worker('mail', () => sleep(200), { connection, concurrency: 2 });
worker.on('error', (error) => errors.push(error.message));
worker.on('failed', (_, error) => errors.push(error.message));

await queue.promoteJobs();
equal('promote', await queue.getDelayedCount(), 0);
await queue.retryJobs();
equal('retry all', await queue.getFailedCount(), 0);
equal('clean', (await queue.clean(0, jobs / 10)).length >= jobs / 10, true);

// The Lua script that completes this job also deletes half of the backlog.
await queue.add('prune', '', { lifo: true, removeOnComplete: { count: 10 } });
while (errors.length === 0 && (await queue.getCompletedCount()) > step) await sleep(100);
equal('removeOnComplete', errors, []);
await queue.drain();
equal('drain', await queue.getWaitingCount(), 0);
await worker.close();
equal('errors of the worker', errors, []);
await queue.obliterate();
equal('obliterate', await queue.getCompletedCount(), 0);
done();
