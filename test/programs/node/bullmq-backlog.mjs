// The bulk operations of BullMQ on a backlog, while a worker runs. The argument is the number of jobs.
import { equal, done, host, port, sleep } from './check.mjs';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const jobs = Number(process.argv[2]), step = 1000;
const connection = { host, port, maxRetriesPerRequest: null };
const queue = new Queue('mail', { connection }), redis = new Redis(connection);
const data = 'x'.repeat(1500);

// Copies of one job in each state are much faster than adding and running all of them.
const first = queue.toKey((await queue.add('mail', data)).id);
const copy = "for _, id in ipairs(ARGV) do redis.call('COPY', KEYS[1], 'bull:mail:' .. id) end";
for (const [state, share] of Object.entries({ wait: 0.3, failed: 0.05, completed: 0.6 })) {
  for (let n = 0; n < jobs * share; n += step) {
    const ids = Array.from({ length: step }, (_, i) => state + (n + i)), key = queue.toKey(state);
    await redis.eval(copy, 1, first, ids);
    await (state === 'wait' ? redis.lpush(key, ids) : redis.zadd(key, ids.flatMap((id) => [1, id])));
  }
}
const delayed = Array(step).fill({ name: 'mail', data, opts: { delay: 3600_000 } });
for (let n = 0; n < jobs * 0.05; n += step) await queue.addBulk(delayed);
equal('backlog', await queue.getJobCountByTypes('wait', 'failed', 'completed', 'delayed') > jobs, true);

const errors = [];
const lockDuration = 600_000; // on a busy machine, one script can outlast the default of 30 s
const worker = new Worker('mail', () => sleep(200), { connection, concurrency: 2, lockDuration });
worker.on('error', (error) => errors.push(error.message));
worker.on('failed', (_, error) => errors.push(error.message));

await queue.promoteJobs();
equal('promote', await queue.getDelayedCount(), 0);
await queue.retryJobs();
equal('retry all', await queue.getFailedCount(), 0);
equal('clean', (await queue.clean(0, jobs / 10)).length >= jobs / 10, true);

// The script that finishes this job deletes half of the backlog.
await queue.add('prune', '', { lifo: true, removeOnComplete: { count: 10 } });
while (errors.length === 0 && await queue.getCompletedCount() > step) await sleep(100);
equal('removeOnComplete', errors, []);
await queue.drain();
equal('drain', await queue.getWaitingCount(), 0);
await worker.close();
equal('errors of the worker', errors, []);
await queue.obliterate();
equal('obliterate', await queue.getCompletedCount(), 0);
done();
