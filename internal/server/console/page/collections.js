// Describes how the key browser reads the elements of each collection type.
//
// read(run, key, { at, reverse, size, filter }) returns one page as { rows, next }. at is the
// position to read from, or undefined for the first page. next is the position of the following
// page, or undefined if this page is the last. The result also includes columns if the page needs
// more than the type's usual columns.
//
// inputs names the fields of the form that adds an element, by the part of the edit that they fill
// (see edit_steps.go). In each row, the first cell identifies the element. If hasValue is set, the
// second cell is a value that can be changed.

import { duration } from './format.js';
import { pairs, toBytes } from './redis.js';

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
    inputs: { element: 'field', value: 'value' },
    hasValue: true,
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
  },
  set: {
    columns: ['member'],
    filters: true,
    inputs: { element: 'member' },
    read: scan('SSCAN', (items) => items.map((m) => [m])),
  },
  list: {
    columns: ['#index', 'element'],
    orders: ['head first', 'tail first'],
    inputs: { value: 'element' },
    hasValue: true,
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
  },
  zset: {
    columns: ['member', '#score'],
    orders: ['lowest first', 'highest first'],
    reverse: true,
    inputs: { element: 'member', value: 'score' },
    hasValue: true,
    async read(run, key, { at = 0, reverse, size }) {
      return page(
        pairs(await run(reverse ? 'ZREVRANGE' : 'ZRANGE', key, at, at + size, 'WITHSCORES')),
        size,
        () => at + size,
      );
    },
  },
  stream: {
    columns: ['ID', 'fields'],
    orders: ['oldest first', 'newest first'],
    reverse: true,
    inputs: { element: 'field', value: 'value' },
    async read(run, key, { at, reverse, size }) {
      const range = reverse ? ['XREVRANGE', key, at ?? '+', '-'] : ['XRANGE', key, at ?? '-', '+'];
      return page(await run(...range, 'COUNT', size + 1), size, ([id]) => id);
    },
  },
};
