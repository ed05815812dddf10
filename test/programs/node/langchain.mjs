// @langchain/redis: both vector stores, with filters on tags, numbers, text and locations
//
// A check named "quirk" covers behavior that the library also shows with Redis, even if that
// behavior is arguably wrong.
import { RedisVectorStore, FluentRedisVectorStore, Tag, Num, Text, Geo } from '@langchain/redis';
import { createClient } from 'redis4';
import { url } from './check.mjs';
import { check, finish, embeddings } from './search.mjs';

const redisClient = await createClient({ url }).connect();
const docs = [
  {
    pageContent: 'cat',
    metadata: { kind: 'pet-small', price: 5, title: 'quiet hunter here', place: [10, 50] },
  },
  {
    pageContent: 'cat dog',
    metadata: { kind: 'pet-big', price: 20, title: 'say: "loud"', place: [11, 51] },
  },
  ...Array.from({ length: 18 }, (_, n) => ({
    pageContent: 'fish',
    metadata: { kind: 'wild', price: 100 + n, title: 'swimmer', place: [0, 0] },
  })),
];
const texts = (found) => found.map((d) => (d[0] ?? d).pageContent);

const plain = new RedisVectorStore(embeddings, { redisClient, indexName: 'plain', ttl: 600 });
// Suppress the library's warnings about the inferred schema.
console.warn = () => {};
await check('add twice: keys come from num_docs', 20, async () => {
  await plain.addDocuments(docs.slice(0, 2));
  await plain.addDocuments(docs.slice(2));
  return redisClient.dbSize();
});
await check('distances', [0, 0.29], async () =>
  (await plain.similaritySearchWithScore('cat', 2)).map(([, s]) => Math.abs(+s.toFixed(2))),
);
await check('k above 10', 15, async () => (await plain.similaritySearch('cat', 15)).length);
await check(
  'metadata',
  docs[1].metadata,
  async () => (await plain.similaritySearch('cat dog', 1))[0].metadata,
);
await check('filter by a word', ['cat'], async () =>
  texts(await plain.similaritySearch('dog', 5, ['hunter'])),
);
await check('quirk: an add after a delete replaces a document', 19, async () => {
  await plain.delete({ ids: ['0'] });
  await plain.addDocuments(docs.slice(0, 1));
  return redisClient.dbSize();
});
await check('deleteAll', 0, async () => {
  await plain.delete({ deleteAll: true });
  return redisClient.dbSize();
});

const custom = new RedisVectorStore(embeddings, {
  redisClient,
  indexName: 'custom',
  customSchema: { kind: { type: 'TAG' }, price: { type: 'NUMERIC', SORTABLE: true } },
});
await custom.addDocuments(docs);
const vector = await embeddings.embedQuery('cat');
await check('customSchema', ['cat'], async () =>
  texts(await custom.similaritySearchVectorWithScoreAndMetadata(vector, 1)),
);
await check(
  "quirk: customSchema's filter leaves a dot unescaped",
  /^error: .*Syntax error/,
  async () =>
    texts(await custom.similaritySearchVectorWithScoreAndMetadata(vector, 5, { kind: 'wild' })),
);

const customSchema = [
  { name: 'kind', type: 'tag' },
  { name: 'price', type: 'numeric', options: { sortable: true } },
  { name: 'title', type: 'text' },
  { name: 'place', type: 'geo' },
];
const fluent = new FluentRedisVectorStore(embeddings, {
  redisClient,
  indexName: 'fluent',
  customSchema,
});
await fluent.addDocuments(docs.slice(0, 2));
await fluent.addDocuments(docs.slice(2));
for (const [name, want, filter] of [
  ['tag', ['cat dog'], Tag('kind').eq('pet-big')],
  ['not', ['cat', 'cat dog'], Tag('kind').ne('wild')],
  ['range', ['cat dog'], Num('price').between(10, 30)],
  ['and', ['cat'], Num('price').lt(20).and(Tag('kind').ne('wild'))],
  ['or', ['cat', 'cat dog'], Num('price').eq(5).or(Num('price').eq(20))],
  ['phrase', ['cat'], Text('title').eq('quiet hunter here')],
  ['prefix', ['cat'], Text('title').wildcard('hun*')],
  ['fuzzy', ['cat'], Text('title').fuzzy('huntar')],
  ['geo', ['cat'], Geo('place').within(10, 50, 5, 'km')],
]) {
  await check(`fluent ${name}`, want, async () =>
    texts(await fluent.similaritySearch('cat', 5, filter)),
  );
}
finish();
