// The search indexes of a database with their progress, and a box for queries.
import { databases, h, put, renew, table } from './dom.js';
import { bytes, count, counted, percent } from './format.js';
import { call, pairs, raw, readable, record } from './redis.js';
import { every } from './server.js';
import { state } from './state.js';

const pageSize = 10, longestValue = 200;
const database = databases(() => { choose(undefined); list(); });
const query = h('input', { type: 'search', placeholder: '* finds all documents', 'aria-label': 'Query', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
const indexes = h('section', { class: 'card indexes' }), title = h('h2'), results = h('div', { role: 'status' });
const queryCard = h('section', { class: 'card query', hidden: true }, title,
  h('form', { class: 'search', onsubmit: e => { e.preventDefault(); search(query.value.trim() || '*', 0); } }, query, h('button', { class: 'main' }, 'Search')), results);

// chosen is the name of the index to query. Of several searches in progress, only the latest is shown.
let chosen, latest = 0;

export function open(page) {
  if (!state.live.rights.read) { put(page, h('p', { class: 'none' }, 'The console shows statistics only: see the setting console.')); return; }
  if (!page.contains(indexes)) put(page, h('div', { class: 'bar' }, h('h1', {}, 'Search'), database), indexes, queryCard);
  return every(2000, list);
}

async function list() {
  const db = +database.value;
  try {
    const names = (await call(db, 'FT._LIST')).sort(), rows = [];
    // One request for each index, because the user may lack the rights for some of them.
    for (const name of names) rows.push(await call(db, 'FT.INFO', name).then(info => row(name, record(info)), error => [readable(name), h('span', { class: 'bad' }, error.message)]));
    if (db !== +database.value) return;
    renew(indexes, table(['index', 'keys', 'fields', '#documents', '#failed', '#memory', 'indexed'], rows,
      { cards: true, empty: 'This database has no index. FT.CREATE creates one.' }));
    if (!names.includes(chosen)) choose(names[0]);
  } catch (error) {
    renew(indexes, h('p', { class: 'bad' }, error.message));
  }
}

function row(name, info) {
  const { key_type: type, prefixes } = record(info.index_definition), bar = h('i');
  // The options at the end of a field are no pairs, but its name and type come first.
  const fields = info.attributes.map(record).map(f => `@${readable(f.attribute)} ${f.type}`);
  bar.style.width = `${info.percent_indexed * 100}%`;
  return [
    h('button', { class: 'link', onclick: () => { choose(name); query.focus(); } }, readable(name)),
    `${type} ${prefixes.map(prefix => `${readable(prefix)}*`).join(' ')}`,
    fields.join(', '), count(+info.num_docs), count(+info.hash_indexing_failures), bytes(info.total_index_memory_sz_mb * 2 ** 20),
    [h('span', { class: 'progress' }, bar), ` ${percent(+info.percent_indexed)}`],
  ];
}

function choose(name) {
  chosen = name;
  latest++;
  queryCard.hidden = name === undefined;
  put(title, 'Query ', h('code', {}, readable(name ?? '')));
  put(results);
}

function shortened(value) {
  const text = readable(value ?? '');
  return text.length > longestValue ? `${text.slice(0, longestValue)}…` : text;
}

async function search(text, offset) {
  const mine = ++latest;
  put(results, h('p', { class: 'none' }, 'Searching…'));
  try {
    const [total, ...found] = await call(+database.value, 'FT.SEARCH', chosen, raw(text), 'LIMIT', offset, pageSize, 'DIALECT', 2);
    if (mine !== latest) return;
    const documents = pairs(found).map(([key, fields]) => [key, new Map(pairs(fields ?? []))]);
    const names = [...new Set(documents.flatMap(([, fields]) => [...fields.keys()]))];
    const rows = documents.map(([key, fields]) => [h('code', {}, readable(key)), ...names.map(name => shortened(fields.get(name)))]);
    const turn = (label, to) => to >= 0 && to < total && h('button', { onclick: () => search(text, to) }, label);
    put(results, table(['key', ...names.map(readable)], rows, { empty: 'No document matches.' }),
      rows.length > 0 && h('div', { class: 'foot' }, h('p', { class: 'none' }, `${count(offset + 1)} to ${count(offset + rows.length)} of ${counted(total, 'document')}`),
        h('div', {}, turn('Previous', offset - pageSize), ' ', turn('Next', offset + pageSize))));
  } catch (error) {
    if (mine === latest) put(results, h('p', { class: 'bad' }, error.message));
  }
}
