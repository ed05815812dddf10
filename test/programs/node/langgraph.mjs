// @langchain/langgraph-checkpoint-redis: the savers' history and filters; the store, with vector search
//
// A check named "quirk" covers behavior that the library also shows with Redis, even if that
// behavior is arguably wrong.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { ShallowRedisSaver } from '@langchain/langgraph-checkpoint-redis/shallow';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { createClient } from 'redis4';
import { setTimeout as sleep } from 'node:timers/promises';
import { url } from './check.mjs';
import { check, finish, embeddings } from './search.mjs';

const redis = await createClient({ url }).connect();
let complaints = 0;
console.error = () => complaints++;
const config = (thread_id, checkpoint_ns = '') => ({ configurable: { thread_id, checkpoint_ns } });
const put = (saver, thread, n, ns, more) =>
  saver.put(
    config(thread, ns),
    {
      v: 4,
      id: `c-${1000 + n}`,
      ts: '2026-01-01T00:00:00Z',
      channel_values: {},
      channel_versions: {},
      versions_seen: {},
    },
    { source: n ? 'loop' : 'input', step: n - 1, parents: {}, ...more },
    {},
  );
async function list(saver, ...args) {
  const steps = [];
  for await (const t of saver.list(...args)) steps.push(t.metadata.step);
  return steps;
}

const saver = await RedisSaver.fromUrl(url, { defaultTTL: 60 });
for (let n = 0; n < 25; n++) {
  await put(saver, 't', n);
  await sleep(2);
}
await check('newest first', [23, 22, 21], () => list(saver, config('t'), { limit: 3 }));
await check('quirk: 10 without a limit', 10, async () => (await list(saver, config('t'))).length);
await check('negative number', [-1], () => list(saver, config('t'), { filter: { step: -1 } }));
await check('tag filter', [-1], () => list(saver, config('t'), { filter: { source: 'input' } }));
await check('TTL in minutes', true, async () => (await redis.ttl('checkpoint:t::c-1000')) > 3500);
for (const id of ['a-b', 'a.b', 'a:b', 'a@b.org', 'a b', 'a/b', 'a,b', '007']) {
  await check(`thread ${id}`, [-1], async () => {
    await put(saver, id, 0);
    return list(saver, config(id));
  });
}
await check('subgraph namespace', [-1], async () => {
  await put(saver, 's', 0, 'x:1-2|y:3');
  return list(saver, config('s', 'x:1-2|y:3'));
});
// Query dialect 1 ignores a clause that refers to a field that is not in the index.
await put(saver, 'm', 0, '', { team: 'red' });
await check('filter on own metadata', [-1], () =>
  list(saver, config('m'), { filter: { team: 'red' } }),
);
await check('quirk: that filter filters nothing', [-1], () =>
  list(saver, config('m'), { filter: { team: 'blue' } }),
);
await check('equal timestamps: the later write first', [3, 2, 1, 0, -1], async () => {
  const now = Date.now;
  const fixed = now();
  Date.now = () => fixed;
  try {
    for (let n = 0; n < 5; n++) await put(saver, 'tie', n);
  } finally {
    Date.now = now;
  }
  return list(saver, config('tie'));
});
await check('an existing index is recognised', 0, () => complaints);

await redis.flushAll();
const shallow = await ShallowRedisSaver.fromUrl(url);
await check('shallow keeps the last', [0], async () => {
  await put(shallow, 't', 0);
  await put(shallow, 't', 1);
  return list(shallow, null);
});

const store = await RedisStore.fromConnString(url, {
  index: { dims: 4, embed: embeddings, fields: ['text'] },
});
const roundTrip = async (ns, key) => {
  await store.put(ns, key, { n: 1 });
  await store.put(ns, key, { n: 2 });
  return (await store.get(ns, key))?.value.n ?? null;
};
for (const key of ['k-1', 'k.1', 'k:1', 'k@x.org', 'k 1']) {
  await check(`key "${key}"`, 2, () => roundTrip(['keys'], key));
}
for (const label of [
  'user_1',
  '42',
  '550e8400-e29b-41d4-a716-446655440000',
  '123e4567-0012-1e10-8000-00000000001f',
  'a',
]) {
  await check(`label ${label}`, 2, () => roundTrip(['people', label], `key-${label}`));
}
await check('a namespace of stop words only', 2, () => roundTrip(['a'], 'stop'));
await check('quirk: a label with @', /^error: .*Syntax error/, () =>
  roundTrip(['people', 'ann@example'], 'at'),
);
await check('quirk: a label with a colon', /^error: .*Syntax error/, () =>
  roundTrip(['people', 'org:7'], 'colon'),
);
await check('delete', null, async () => {
  await store.delete(['keys'], 'k-1');
  return store.get(['keys'], 'k-1');
});
await check(
  'time of creation',
  true,
  async () => Math.abs((await store.get(['keys'], 'k.1')).created_at - Date.now()) < 60000,
);
for (let n = 0; n < 15; n++) {
  await store.put(['notes'], `n${n}`, { n });
  await sleep(2);
}
await check('page, sorted by nanoseconds', [12, 11], async () =>
  (await store.search(['notes'], { offset: 2, limit: 2 })).map((i) => i.value.n),
);
await check(
  'quirk: the filter sees only the first 10',
  0,
  async () => (await store.search(['notes'], { filter: { n: 0 } })).length,
);
await check('namespaces', [['notes']], () => store.listNamespaces({ prefix: ['notes'] }));
for (const text of ['cat', 'cat dog', 'fish']) await store.put(['pets', 'home'], text, { text });
await store.put(['zoo'], 'z', { text: 'bird' });
const near = async (query, more) =>
  (await store.search(['pets'], { query, ...more })).map((i) => [i.key, +i.score.toFixed(2)]);
await check(
  'nearest, with scores',
  [
    ['cat', 1],
    ['cat dog', 0.86],
  ],
  () => near('cat', { limit: 2 }),
);
// The library does not send SORTBY, and Redis does not return the nearest result first, so this
// check accepts any order.
await check('the nearest two', ['cat', 'cat dog'], async () =>
  (await near('cat dog', { limit: 2 })).map(([key]) => key).sort(),
);
await check('quirk: the second page of KNN is empty', [], () =>
  near('cat', { limit: 2, offset: 2 }),
);
await check('statistics', 4, async () => (await store.getStatistics()).vectorDocuments);

await redis.flushAll();
// The library returns null only if the server's error message contains "no such index".
await check('missing index', null, () => store.get(['keys'], 'k'));
finish();
