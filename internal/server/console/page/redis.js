// Runs Redis commands on behalf of the console's pages. Keys and values can contain arbitrary
// bytes, so they are represented as byte strings, in which each character holds one byte.

import { post } from './server.js';

// Encodes user input as a UTF-8 byte string.
export const toBytes = (text) =>
  Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join('');

// Decodes a byte string as UTF-8. Returns null if a text field could not hold the result without
// altering it.
export function decode(bytes) {
  if (/[\0\r]/.test(bytes)) return null;
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(
      Uint8Array.from(bytes, (c) => c.charCodeAt(0)),
    );
  } catch {
    return null;
  }
}

const escaped = (c) =>
  ({ '"': '\\"', '\\': '\\\\', '\n': '\\n', '\r': '\\r' })[c] ??
  `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`;

// Returns a byte string as text if possible, and otherwise quotes it the way redis-cli does.
export const readable = (bytes) =>
  decode(String(bytes)) ?? `"${bytes.replace(/[^ -~]|["\\]/g, escaped)}"`;

// Converts user input to a glob pattern. Input without wildcards is treated as a prefix.
export const patternOf = (text) => (/[*?[\\]/.test(text) ? text : `${text}*`);

// Escapes text so that, as a glob pattern, it matches only itself.
export const escapePattern = (text) => text.replace(/[*?[\]\\]/g, '\\$&');

const decodeReply = (reply) =>
  typeof reply === 'string' ? atob(reply) : Array.isArray(reply) ? reply.map(decodeReply) : reply;

// Runs commands and returns their replies. If any command fails, it throws the first error. If the
// replies exceed 1 MiB, it throws an error whose large property is true.
export async function pipeline(database, commands) {
  const { replies, large } = await post('/console/pipeline', {
    database,
    commands: commands.map((c) => c.map((arg) => btoa(arg))),
  });
  if (large) {
    throw Object.assign(
      new Error('The reply is too large for the console. Use vega-client or redis-cli.'),
      { large },
    );
  }
  const failed = replies.find((reply) => reply?.error);
  if (failed) throw new Error(failed.error);
  return decodeReply(replies);
}

export const call = async (database, ...args) => (await pipeline(database, [args]))[0];

// Converts [a, b, c, d] to [[a, b], [c, d]].
export const pairs = (list) => list.flatMap((item, i) => (i % 2 ? [] : [[item, list[i + 1]]]));
export const record = (list) => Object.fromEntries(pairs(list));
