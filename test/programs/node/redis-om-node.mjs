// redis-om: queries on all kinds of fields, on hashes and on JSON
//
// A check named "quirk" covers behavior that the library also shows with Redis, even if that
// behavior is arguably wrong.
import { Repository, Schema } from 'redis-om';
import { createClient } from 'redis4';
import { url } from './check.mjs';
import { check, finish } from './search.mjs';

const redis = await createClient({ url }).connect();
for (const dataStructure of ['HASH', 'JSON']) {
  await redis.flushAll();
  const schema = new Schema(
    'album',
    {
      artist: { type: 'string' },
      title: { type: 'text', sortable: true },
      year: { type: 'number', sortable: true },
      genres: { type: 'string[]' },
      sold: { type: 'boolean' },
      at: { type: 'date', sortable: true },
      place: { type: 'point' },
    },
    { dataStructure },
  );
  const albums = new Repository(schema, redis);
  const test = (name, ...rest) => check(`${dataStructure} ${name}`, ...rest);
  // The library drops the index first, and ignores a failure only if the error message is exactly
  // "Unknown index name".
  await test('first createIndex', 'done', async () => {
    await albums.createIndex();
    return 'done';
  });
  await redis.sendCommand(['FT.CREATE', 'album:index', 'SCHEMA', 'x', 'TAG']).catch(() => {});
  await albums.createIndex();
  const at = new Date('2026-03-04T05:06:07.891Z');
  await albums.save({
    artist: 'a-b.c:d@e f',
    title: 'The Running Butterflies',
    year: 1999,
    genres: ['rock', 'hip hop'],
    sold: true,
    at,
    place: { longitude: 10, latitude: 50 },
  });
  for (let n = 0; n < 24; n++) {
    await albums.save({
      artist: n ? 'other' : '',
      title: `song ${n}`,
      year: 2000 + n,
      genres: ['pop'],
      sold: false,
      at: new Date(+at + n + 1),
    });
  }
  const where = (field) => albums.search().where(field);
  for (const [name, want, search] of [
    ['punctuation', 1, where('artist').eq('a-b.c:d@e f')],
    ['not', 2, where('artist').not.eq('other')],
    ['range', 3, where('year').between(2001, 2003)],
    ['above', 1, where('year').gt(2022)],
    ['boolean', 1, where('sold').true()],
    ['list', 1, where('genres').contains('hip hop')],
    ['one of', 25, where('genres').containsOneOf('rock', 'pop')],
    ['millisecond', 1, where('at').on(at)],
    ['stem', 1, where('title').match('butterfly')],
    ['prefix', 1, where('title').match('butt*')],
    ['words in any order', 1, where('title').match('butterflies running')],
    ['phrase', 1, where('title').matchExact('running butterflies')],
    ['fuzzy', 1, where('title').match('runing', { fuzzyMatching: true, levenshteinDistance: 1 })],
    ['radius', 1, where('place').inRadius((c) => c.origin(10, 50).radius(5).miles)],
    ['not, and', 1, where('artist').not.eq('other').and('sold').true()],
    ['text, or', 2, where('title').match('butterfly').or('year').eq(2005)],
  ]) {
    await test(name, want, () => search.return.count());
  }
  await test(
    'all, in pages of 10',
    25,
    async () => new Set((await albums.search().return.all()).map((a) => a.year)).size,
  );
  await test('all ids', 25, async () => new Set(await albums.search().return.allIds()).size);
  await test('sorted page', [2021, 2020], async () =>
    (await albums.search().sortDescending('year').return.page(2, 2)).map((a) => a.year),
  );
  await test('minimum', at, async () => (await albums.search().return.min('at')).at);
  await test('quirk: an empty string', /^error: .*Syntax error/, () =>
    where('artist').eq('').return.count(),
  );
  await test('a phrase with a stop word, which Redis refuses', 1, () =>
    where('title').matchExact('the running').return.count(),
  );
}
finish();
