// What the cluster clients share: the address of a first node, and the check.
import { equal, done, sleep, host, port } from './check.mjs';

export const seed = { host, port };

// A cluster client gives up before a new leader is elected, so the application repeats the command.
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
