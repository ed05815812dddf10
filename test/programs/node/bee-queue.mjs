// bee-queue: jobs with progress, delays and retries
import { equal, done, host, port, once } from './check.mjs';
import Queue from 'bee-queue';

const queue = new Queue('math', { redis: { host, port }, activateDelayedJobs: true });
let tries = 0;
queue.process(async (job) => {
  if (job.data.fail && tries++ === 0) throw new Error('first try');
  job.reportProgress(50);
  return job.data.x + 1;
});
const run = async (job) => {
  await job.save();
  return once(job, 'succeeded');
};
const job = queue.createJob({ x: 1 });
const progress = once(job, 'progress');
equal('result', await run(job), 2);
equal('progress', await progress, 50);
equal('delayed', await run(queue.createJob({ x: 2 }).delayUntil(Date.now() + 200)), 3);
equal('repeated', await run(queue.createJob({ x: 3, fail: true }).retries(1)), 4);
equal('health', (await queue.checkHealth()).succeeded, 3);
done();
