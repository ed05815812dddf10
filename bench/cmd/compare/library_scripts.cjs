// Uses one library for the given number of jobs, requests or locks, 16 at a time, so that
// library_scripts.go can record its script calls. Every key contains the tag.
const [library, url, count, tag] = process.argv.slice(-4);
const db = new (require('ioredis'))(url);
const n = Number(count);

async function repeat(action) {
  let i = 0;
  const caller = async () => {
    while (i < n) await action(i++);
  };
  await Promise.all(Array.from({ length: 16 }, caller));
}

// The limits and locks last for ten minutes, so that nothing expires during a replay.
const programs = {
  async bullmq() {
    const { Queue, Worker } = require('bullmq');
    const connection = { url };
    const queue = new Queue(tag, { connection });
    const options = { attempts: 3, backoff: { type: 'exponential', delay: 1000 }, removeOnComplete: 100 };
    const data = (i) => ({ user: i, to: `user${i}@example.com`, template: 'welcome', locale: 'en' });
    await repeat((i) => queue.add('welcome', data(i), options));
    const worker = new Worker(tag, async () => ({ sent: true }), { connection, concurrency: 16 });
    let completed = 0;
    await new Promise((finish) => worker.on('completed', () => ++completed === n && finish()));
  },
  'async-ratelimiter'() {
    const limiter = new (require('async-ratelimiter'))({ db, max: 100, duration: 600000 });
    return repeat((i) => limiter.get({ id: tag + (i % 200) }));
  },
  'rate-limiter-flexible'() {
    const { RateLimiterRedis } = require('rate-limiter-flexible');
    const limiter = new RateLimiterRedis({ storeClient: db, points: 100, duration: 600 });
    return repeat((i) => limiter.consume(tag + (i % 1000)));
  },
  redlock() {
    const locks = new (require('redlock'))([db]);
    return repeat(async (i) => (await locks.lock(tag + i, 600000)).unlock());
  },
};

programs[library]().then(() => process.exit(0));
