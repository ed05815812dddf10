// The Search page. It lists a database's search indexes with their indexing progress, and lets the
// user run queries. Its address is #/search/DATABASE/INDEX/QUERY.

import { urlOf } from './address.js';
import { databaseField, h, setChildren, patchChildren, table } from './dom.js';
import { bytes, count, pluralize, percent } from './format.js';
import {
  call,
  formatName,
  pairs,
  parseName,
  pipeline,
  readable,
  record,
  toBytes,
} from './redis.js';
import { poll } from './server.js';
import { state } from './state.js';

const pageSize = 10;
const maxValueLength = 200;
const database = databaseField(() => {
  selectIndex(undefined);
  saveAddress('pushState');
  refreshIndexes();
});

const query = h('input', {
  type: 'search',
  placeholder: '* matches all documents',
  'aria-label': 'Query',
  autocomplete: 'off',
  autocapitalize: 'off',
  spellcheck: 'false',
});

// A user who may not list the indexes types an index's name instead.
const indexName = h('input', { required: true, autocomplete: 'off', spellcheck: 'false' });
const indexForm = h(
  'form',
  {
    class: 'search',
    hidden: true,
    onsubmit: (e) => {
      e.preventDefault();
      chooseIndex(toBytes(indexName.value));
      refreshIndexes();
    },
  },
  h('label', {}, 'Index ', indexName),
  h('button', {}, 'Open'),
);

const indexList = h('div');
const indexes = h('section', { class: 'card indexes' }, indexList, indexForm);
const title = h('h2');
const results = h('div', { role: 'status' });
const queryCard = h(
  'section',
  { class: 'card query', hidden: true },
  title,
  h(
    'form',
    {
      class: 'search',
      onsubmit: (e) => {
        e.preventDefault();
        search(query.value.trim() || '*', 0);
        saveAddress('pushState');
      },
    },
    query,
    h('button', { class: 'main' }, 'Search'),
  ),
  results,
);

// selectedIndex is the name of the index to query. latestSearchId identifies the most recent
// search, so that results from earlier searches can be discarded.
let selectedIndex;
let latestSearchId = 0;
let shownQuery = '';

// method is pushState or replaceState.
function saveAddress(method) {
  const index = selectedIndex === undefined ? '' : formatName(selectedIndex);
  const url = urlOf('search', [+database.value, index, shownQuery]);
  if (url !== location.hash) history[method](null, '', url);
}

export function open(page, [db, index, text = '']) {
  if (!state.live.rights.read) {
    setChildren(
      page,
      h('p', { class: 'none' }, 'The "console" setting limits this console to statistics.'),
    );
    return;
  }
  if (!page.contains(indexes)) {
    setChildren(
      page,
      h('div', { class: 'bar' }, h('h1', {}, 'Search'), h('label', {}, 'database ', database)),
      indexes,
      queryCard,
    );
  }
  if (db !== undefined) {
    database.value = db;
    query.value = text;
    selectIndex(index ? parseName(index) : undefined);
    if (index && text) search(text, 0);
  }
  saveAddress('replaceState');
  return poll(2000, refreshIndexes);
}

async function refreshIndexes() {
  const db = +database.value;
  try {
    const [listed] = await pipeline(db, [['FT._LIST']]);
    if (listed instanceof Error && !listed.denied) throw listed;
    const names = listed.denied ? [selectedIndex ?? []].flat() : listed.sort();
    const rows = [];
    // Query each index separately, because the user may not have permission to access all of them.
    for (const name of names) {
      rows.push(
        await call(db, 'FT.INFO', name).then(
          (info) => row(name, record(info)),
          (error) => [
            indexButton(name),
            h('span', { class: error.denied ? 'none' : 'bad' }, error.message),
          ],
        ),
      );
    }
    if (db !== +database.value) return;
    indexForm.hidden = !listed.denied;
    patchChildren(
      indexList,
      table(['index', 'keys', 'fields', '#documents', '#failed', '#memory', 'indexed'], rows, {
        cards: true,
        keys: names,
        empty: listed.denied
          ? 'Listing the indexes requires permission to run FT._LIST. Enter the name of an index.'
          : 'This database has no indexes. Use FT.CREATE to create one.',
      }),
    );
    if (!names.includes(selectedIndex)) selectIndex(names[0]);
  } catch (error) {
    patchChildren(indexList, h('p', { class: 'bad' }, error.message));
  }
}

const indexButton = (name) =>
  h('button', { class: 'link', onclick: () => chooseIndex(name) }, readable(name));

function chooseIndex(name) {
  selectIndex(name);
  saveAddress('pushState');
  query.focus();
}

function row(name, info) {
  const { key_type: type, prefixes } = record(info.index_definition);
  const bar = h('i');
  // The trailing options of a field are not name-value pairs. Treating the list as pairs is still
  // safe, because only the name and type are used and they come first.
  const fields = info.attributes
    .map(record)
    .map((field) => `@${readable(field.attribute)} ${field.type}`);
  bar.style.width = `${info.percent_indexed * 100}%`;
  return [
    indexButton(name),
    `${type} ${prefixes.map((prefix) => `${readable(prefix)}*`).join(' ')}`,
    fields.join(', '),
    count(+info.num_docs),
    count(+info.hash_indexing_failures),
    bytes(info.total_index_memory_sz_mb * 2 ** 20),
    [h('span', { class: 'progress' }, bar), ` ${percent(+info.percent_indexed)}`],
  ];
}

function selectIndex(name) {
  selectedIndex = name;
  shownQuery = '';
  latestSearchId++;
  queryCard.hidden = name === undefined;
  setChildren(title, 'Query ', h('code', {}, readable(name ?? '')));
  setChildren(results);
}

function truncate(value) {
  const text = readable(value ?? '');
  return text.length > maxValueLength ? `${text.slice(0, maxValueLength)}…` : text;
}

async function search(text, offset) {
  const searchId = ++latestSearchId;
  shownQuery = text;
  setChildren(results, h('p', { class: 'none' }, 'Searching…'));
  try {
    const [total, ...found] = await call(
      +database.value,
      'FT.SEARCH',
      selectedIndex,
      toBytes(text),
      'LIMIT',
      offset,
      pageSize,
      'DIALECT',
      2,
    );
    if (searchId !== latestSearchId) return;
    const documents = pairs(found).map(([key, fields]) => [key, new Map(pairs(fields ?? []))]);
    const names = [...new Set(documents.flatMap(([, fields]) => [...fields.keys()]))];
    const rows = documents.map(([key, fields]) => [
      h('code', {}, readable(key)),
      ...names.map((name) => truncate(fields.get(name))),
    ]);
    const pageButton = (label, to) =>
      to >= 0 && to < total && h('button', { onclick: () => search(text, to) }, label);
    setChildren(
      results,
      table(['key', ...names.map(readable)], rows, { empty: 'No documents match.' }),
      rows.length > 0 &&
        h(
          'div',
          { class: 'foot' },
          h(
            'p',
            { class: 'none' },
            `${count(offset + 1)} to ${count(offset + rows.length)} of ${pluralize(total, 'document')}`,
          ),
          h(
            'div',
            {},
            pageButton('Previous', offset - pageSize),
            ' ',
            pageButton('Next', offset + pageSize),
          ),
        ),
    );
  } catch (error) {
    if (searchId === latestSearchId) setChildren(results, h('p', { class: 'bad' }, error.message));
  }
}
