// redlock: lock ownership, contention and extension
import { equal, done, host, port } from './check.mjs';
import Redlock from 'redlock';
import { Redis } from 'ioredis';

const locks = new Redlock([new Redis(port, host)], { retryCount: 0 });
const lock = await locks.acquire(['a', 'b'], 60000);
equal(
  'second owner refused',
  await locks.acquire(['b'], 1000).then(
    () => 'locked',
    (e) => e.name,
  ),
  'LockError',
);
const longer = await lock.extend(120000);
await longer.unlock();
await locks.acquire(['b'], 1000);
done();
