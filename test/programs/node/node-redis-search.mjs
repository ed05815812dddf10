// redis: search, KNN, aggregation and cursors, in RESP2 and RESP3
import { createClient } from 'redis';
import { url } from './check.mjs';
import { check, finish } from './search.mjs';

for (const RESP of [2, 3]) {
  const redis = await createClient({ url, RESP }).connect();
  const test = (name, ...rest) => check(`RESP${RESP} ${name}`, ...rest);
  await redis.flushAll();
  await redis.ft.create(
    'h',
    {
      name: { type: 'TEXT', SORTABLE: true },
      kind: 'TAG',
      age: 'NUMERIC',
      v: { type: 'VECTOR', ALGORITHM: 'HNSW', TYPE: 'FLOAT32', DIM: 2, DISTANCE_METRIC: 'L2' },
    },
    { ON: 'HASH', PREFIX: 'h:' },
  );
  await redis.ft.create(
    'j',
    { '$.name': { type: 'TEXT', AS: 'name' }, '$.age': { type: 'NUMERIC', AS: 'age' } },
    { ON: 'JSON', PREFIX: 'j:' },
  );
  const floats = (...v) => Buffer.from(new Float32Array(v).buffer);
  for (let n = 0; n < 12; n++) {
    await redis.hSet(`h:${n}`, {
      name: `rex ${n}`,
      kind: n % 2 ? 'dog' : 'cat',
      age: n,
      v: floats(n, 0),
    });
    await redis.json.set(`j:${n}`, '$', { name: `ann ${n}`, age: n });
  }
  await test('default limit', [12, 10], async () => {
    const r = await redis.ft.search('h', '*');
    return [r.total, r.documents.length];
  });
  await test('sort', ['h:11'], async () =>
    (
      await redis.ft.search('h', '@kind:{dog}', {
        SORTBY: { BY: 'age', DIRECTION: 'DESC' },
        LIMIT: { from: 0, size: 1 },
      })
    ).documents.map((d) => d.id),
  );
  await test(
    'JSON',
    { name: 'ann 3', age: 3 },
    async () =>
      (await redis.ft.search('j', '@age:[$n $n]', { PARAMS: { n: 3 } })).documents[0].value,
  );
  await test(
    'no content',
    ['h:3'],
    async () => (await redis.ft.searchNoContent('h', '@age:[3 3]')).documents,
  );
  await test('KNN', ['0', '1'], async () =>
    (
      await redis.ft.search('h', '*=>[KNN 2 @v $q AS d]', {
        PARAMS: { q: floats(0, 0) },
        SORTBY: 'd',
        RETURN: ['d'],
      })
    ).documents.map((d) => d.value.d),
  );
  await test(
    'aggregate',
    '5.5',
    async () =>
      (
        await redis.ft.aggregate('j', '*', {
          STEPS: [{ type: 'GROUPBY', REDUCE: [{ type: 'AVG', property: '@age', AS: 'mean' }] }],
        })
      ).results[0].mean,
  );
  await test('cursor', 12, async () => {
    let page = await redis.ft.aggregateWithCursor('j', '*', { LOAD: '@age', COUNT: 5 });
    let rows = page.results.length;
    for (let i = 0; i < 9 && +page.cursor; i++) {
      rows += (page = await redis.ft.cursorRead('j', page.cursor)).results.length;
    }
    return rows;
  });
  await test('info', 12, async () => +(await redis.ft.info('h')).num_docs);
  await test('list', ['h', 'j'], async () => [...(await redis.ft._list())].sort());
  await test(
    'pipeline',
    12,
    async () => (await redis.multi().ft.search('h', '*').execAsPipeline())[0].total,
  );
}
finish();
