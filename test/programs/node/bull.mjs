// bull: jobs with results, delays and retries
import { equal, done, host, port } from './check.mjs';
import Queue from 'bull';

const queue = new Queue('mail', { redis: { host, port } });
queue.process(async (job) => {
  if (job.data.fail && job.attemptsMade === 0) throw new Error('first try');
  return job.data.x * 2;
});
equal('result', await (await queue.add({ x: 21 })).finished(), 42);
equal('delayed', await (await queue.add({ x: 1 }, { delay: 200 })).finished(), 2);
equal('repeated', await (await queue.add({ x: 2, fail: true }, { attempts: 2 })).finished(), 4);
equal('counts', await queue.getJobCounts(), {
  waiting: 0,
  active: 0,
  completed: 3,
  failed: 0,
  delayed: 0,
  paused: 0,
});
done();
