// Runs read commands on behalf of the console's pages. Keys and values can contain arbitrary
// bytes, so they are represented as byte strings, in which each character holds one byte.

import { post } from './server.js';

// Encodes user input as a UTF-8 byte string.
export const toBytes = (text) =>
  Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join('');

// The beginning of a string that is too large for the console, along with its full size in bytes.
export class Excerpt {
  constructor(start, size) {
    this.start = start.replace(/[\xc0-\xff][\x80-\xbf]{0,2}$/, ''); // may be half a character
    this.size = size;
  }

  toString() {
    return this.start;
  }
}

// Decodes a byte string as UTF-8. Returns null if a text field could not hold the result without
// altering it.
export function decode(bytes) {
  if (bytes instanceof Excerpt || /[\0\r]/.test(bytes)) return null;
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

const quote = (bytes) => `"${bytes.replace(/[^ -~]|["\\]/g, escaped)}"`;

// Returns a byte string as text if possible, and otherwise quotes it the way redis-cli does.
export const readable = (bytes) =>
  (decode(String(bytes)) ?? quote(String(bytes))) + (bytes instanceof Excerpt ? '…' : '');

// Returns a key's name in a form that fits in a one-line field, and that parseName reverses.
export function formatName(key) {
  const text = decode(key);
  return text && !/^["\s]|\s$|\p{Cc}/u.test(text) ? text : quote(key);
}

// Converts a typed name to a key. A name in double quotes may contain escapes such as \n and \xff.
export function parseName(text) {
  if (!/^"([^"\\]|\\.)*"$/.test(text)) return toBytes(text);
  return toBytes(text.slice(1, -1)).replace(/\\(?:x([0-9a-fA-F]{2})|(.))/g, (_, hex, c) =>
    hex ? String.fromCharCode(parseInt(hex, 16)) : ({ n: '\n', r: '\r', t: '\t' }[c] ?? c),
  );
}

// Escapes text so that, as a glob pattern, it matches only itself.
export const escapePattern = (text) => text.replace(/[*?[\]\\]/g, '\\$&');

// Converts user input to a glob pattern. Input without * or ? is a prefix, in which brackets and
// backslashes are ordinary characters.
export const patternOf = (text) => (/[*?]/.test(text) ? text : `${escapePattern(text)}*`);

// Returns the prefix that user input selects, as in "img:" or "img:*", or null for other patterns.
export const prefixOf = (text) =>
  /^((?:[^*?[\\]|\\.)*)\*$/.exec(patternOf(text))?.[1].replace(/\\(.)/g, '$1') ?? null;

function decodeReply(reply) {
  if (typeof reply === 'string') return atob(reply);
  if (Array.isArray(reply)) return reply.map(decodeReply);
  if (reply?.start) return new Excerpt(atob(reply.start), reply.size);
  if (!reply?.error) return reply;
  const code = reply.error.split(' ', 1)[0];
  return Object.assign(new Error(reply.error), { denied: code === 'NOPERM', fromCommand: true });
}

// Runs commands and returns their replies, in which a command that failed is an Error. Its denied
// property is true if the user may not run the command.
export async function pipeline(database, commands) {
  const { replies, large } = await post('/console/pipeline', {
    database,
    commands: commands.map((c) => c.map((arg) => btoa(arg))),
  });
  if (large) {
    const error = new Error("The reply exceeds the console's limit of 4 MiB. Use vega-client.");
    return commands.map(() => Object.assign(error, { fromCommand: true }));
  }
  return decodeReply(replies);
}

// Runs one command and returns its reply, or throws its error.
export async function call(database, ...args) {
  const [reply] = await pipeline(database, [args]);
  if (reply instanceof Error) throw reply;
  return reply;
}

// Converts [a, b, c, d] to [[a, b], [c, d]].
export const pairs = (list) => list.flatMap((item, i) => (i % 2 ? [] : [[item, list[i + 1]]]));
export const record = (list) => Object.fromEntries(pairs(list));
