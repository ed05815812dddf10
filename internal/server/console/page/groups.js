// Shows the consumer groups of a stream.

import { h, table } from './dom.js';
import { count, duration } from './format.js';
import { call, pipeline, readable, record } from './redis.js';

const maxGroups = 20;
const maxConsumers = 100;

export async function consumerGroups(database, key) {
  const all = (await call(database, 'XINFO', 'GROUPS', key)).map(record);
  const groups = all.slice(0, maxGroups);
  const consumers = await pipeline(
    database,
    groups.map((group) => ['XINFO', 'CONSUMERS', key, group.name]),
  );
  const rows = groups.flatMap((group, i) => [
    [
      h('b', {}, readable(group.name)),
      count(group.pending),
      group.lag === null ? '?' : count(group.lag),
      group['last-delivered-id'],
    ],
    ...(consumers[i] instanceof Error ? [] : consumers[i])
      .slice(0, maxConsumers)
      .map(record)
      .map((consumer) => [
        `↳ ${readable(consumer.name)}`,
        count(consumer.pending),
        '',
        `idle for ${duration(consumer.idle / 1000)}`,
      ]),
  ]);
  return h(
    'div',
    { class: 'groups' },
    h(
      'h2',
      {},
      'Consumer groups',
      all.length > groups.length && h('small', {}, ` first ${maxGroups} of ${count(all.length)}`),
    ),
    table(['group and consumers', '#pending', '#unread', 'last delivered'], rows, {
      empty: 'This stream has no consumer groups.',
    }),
  );
}
