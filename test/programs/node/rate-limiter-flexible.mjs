// rate-limiter-flexible: points are consumed, refunded, and exhausted exactly once
import { equal, done, host, port } from './check.mjs';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { Redis } from 'ioredis';

const limiter = new RateLimiterRedis({
  storeClient: new Redis(port, host),
  points: 5,
  duration: 600,
});
const used = await Promise.all(
  [...Array(8)].map(() =>
    limiter.consume('user').then(
      () => true,
      (e) => {
        if (e instanceof Error) throw e;
        return false;
      },
    ),
  ),
);
equal('consume', used.filter(Boolean).length, 5);
await limiter.delete('user');
await limiter.consume('user', 3);
await limiter.reward('user', 1);
equal('remaining', (await limiter.get('user')).remainingPoints, 3);
done();
