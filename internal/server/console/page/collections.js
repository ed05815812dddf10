// Describes how the key browser reads and edits the elements of each collection type.
//
// read(run, key, { at, reverse, size, filter }) returns one page as { rows, next }. at is the
// position to read from, or undefined for the first page. next is the position of the following
// page, or undefined if this page is the last. The result also includes columns if the page needs
// more than the type's usual columns.
//
// add, edit and remove return the command to run. fields lists the inputs that add requires, and
// edited is the index of the column that edit changes.

import { duration } from './format.js';
import { pairs, toBytes } from './redis.js';

// This Lua script runs a write command only if the element still has the value shown on the page.
// ARGV contains the read command, the field or index, the expected value, the write command and the
// new value. If a sixth argument is present, the script then removes the element from the list.
const compareAndSetScript = `if redis.call(ARGV[1], KEYS[1], ARGV[2]) ~= ARGV[3] then
  return redis.error_reply('ERR the element has changed since you opened it')
end
redis.call(ARGV[4], KEYS[1], ARGV[2], ARGV[5])
if ARGV[6] then redis.call('LREM', KEYS[1], 1, ARGV[5]) end`;

const guarded = (key, ...args) => ['EVAL', compareAndSetScript, 1, key, ...args];

const scan =
  (command, rows) =>
  async (run, key, { at = '0', size, filter }) => {
    const [cursor, items] = await run(
      command,
      key,
      at,
      'MATCH',
      filter,
      'COUNT',
      filter === '*' ? size : size * 10,
    );
    return { rows: rows(items), next: cursor === '0' ? undefined : cursor };
  };

// Builds a page from rows. Callers read one extra row to find out whether there is a next page, and
// this function discards that row.
const page = (rows, size, next) => ({
  rows: rows.slice(0, size),
  next: rows.length > size ? next(rows[size]) : undefined,
});

export const collections = {
  hash: {
    columns: ['field', 'value'],
    filters: true,
    fields: ['field', 'value'],
    edited: 1,
    async read(run, key, options) {
      const found = await scan('HSCAN', pairs)(run, key, options);
      const fields = found.rows.map(([field]) => field);
      // Ignore errors, so that a user without permission to run HPTTL can still see the fields.
      const ttls = fields.length
        ? await run('HPTTL', key, 'FIELDS', fields.length, ...fields).catch(() => [])
        : [];
      if (ttls.every((ttl) => ttl < 0)) return found;
      return {
        ...found,
        columns: ['field', 'value', '#expires in'],
        rows: found.rows.map((row, i) => [
          ...row,
          toBytes(ttls[i] < 0 ? '–' : duration(ttls[i] / 1000)),
        ]),
      };
    },
    add: (key, field, value) => ['HSETNX', key, field, value],
    edit: (key, [field, old], value) => guarded(key, 'HGET', field, old, 'HSET', value),
    remove: (key, [field]) => ['HDEL', key, field],
  },
  set: {
    columns: ['member'],
    filters: true,
    fields: ['member'],
    read: scan('SSCAN', (items) => items.map((m) => [m])),
    add: (key, member) => ['SADD', key, member],
    remove: (key, [member]) => ['SREM', key, member],
  },
  list: {
    columns: ['#index', 'element'],
    orders: ['head first', 'tail first'],
    fields: ['element'],
    edited: 1,
    async read(run, key, { at = 0, reverse, size }) {
      const items = reverse
        ? (await run('LRANGE', key, -at - size - 1, -at - 1)).reverse()
        : await run('LRANGE', key, at, at + size);
      return page(
        items.map((item, i) => [reverse ? -at - i - 1 : at + i, item]),
        size,
        () => at + size,
      );
    },
    add: (key, element) => ['RPUSH', key, element],
    edit: (key, [index, old], value) => guarded(key, 'LINDEX', index, old, 'LSET', value),
    // Redis has no command that removes a list element by index, so the script overwrites the
    // element with a unique value and then removes that value.
    remove: (key, [index, old]) =>
      guarded(
        key,
        'LINDEX',
        index,
        old,
        'LSET',
        `removed ${crypto.getRandomValues(new Uint32Array(4))}`,
        'remove',
      ),
  },
  zset: {
    columns: ['member', '#score'],
    orders: ['lowest first', 'highest first'],
    reverse: true,
    fields: ['member', 'score'],
    edited: 1,
    async read(run, key, { at = 0, reverse, size }) {
      return page(
        pairs(await run(reverse ? 'ZREVRANGE' : 'ZRANGE', key, at, at + size, 'WITHSCORES')),
        size,
        () => at + size,
      );
    },
    add: (key, member, score) => ['ZADD', key, 'NX', score, member],
    edit: (key, [member], score) => ['ZADD', key, 'XX', score, member],
    remove: (key, [member]) => ['ZREM', key, member],
  },
  stream: {
    columns: ['ID', 'fields'],
    orders: ['oldest first', 'newest first'],
    reverse: true,
    fields: ['field', 'value'],
    async read(run, key, { at, reverse, size }) {
      const range = reverse ? ['XREVRANGE', key, at ?? '+', '-'] : ['XRANGE', key, at ?? '-', '+'];
      return page(await run(...range, 'COUNT', size + 1), size, ([id]) => id);
    },
    add: (key, field, value) => ['XADD', key, '*', field, value],
    remove: (key, [id]) => ['XDEL', key, id],
  },
};
