// Helpers shared by all Node.js test programs. They provide the server's address, and assertions
// that exit the process on failure.
import { isDeepStrictEqual } from 'node:util';

export const host = process.env.REDIS_HOST;
export const port = Number(process.env.REDIS_PORT);
export const url = process.env.REDIS_URL;

let last = 'start';
const fail = (e) => {
  console.log(
    `FAIL after "${last}": ${e?.message ?? e} ${e?.cause ?? e?.previousErrors?.[0] ?? e?.errors?.[0] ?? ''}`,
  );
  process.exit(1);
};
process.on('uncaughtException', fail);

export function equal(name, got, want) {
  if (!isDeepStrictEqual(got, want)) {
    fail(`${name}: got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
  }
  last = name;
  console.log('ok', name);
}

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const once = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

export function done() {
  console.log('PASS');
  process.exit(0);
}
