// The seed node address and the test scenario that all cluster client programs share.
import { equal, done, sleep, host, port } from './check.mjs';

export const seed = { host, port };

// Cluster clients stop retrying before a new leader is elected, so the application has to retry the
// command itself.
async function repeat(command) {
  for (const end = Date.now() + 30000; ; await sleep(100)) {
    try {
      return await command();
    } catch (e) {
      if (Date.now() > end) throw e;
    }
  }
}

export async function fiftyKeys(client) {
  const values = Array.from({ length: 50 }, (_, i) => String(i));
  for (const v of values) await repeat(() => client.set('k' + v, v));
  equal('50 keys', await Promise.all(values.map((v) => repeat(() => client.get('k' + v)))), values);
  done();
}
