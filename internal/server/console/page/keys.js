// The key browser: search by pattern and type. The address #/keys/DATABASE/PATTERN opens a search.
import { ask, tell } from './dialog.js';
import { databases, h, put, table } from './dom.js';
import { counted, span } from './format.js';
import { historyOf } from './history.js';
import { patternOf, pipeline, raw } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';
import { sizeOf, Value } from './value.js';

// stepsMost limits the requests of one search, of which each takes up to 0.3 s.
const stepsMost = 30;
let keys = [], cursor = '0', turn = 0, query;
const pattern = h('input', { type: 'search', placeholder: 'Prefix, or user:*:cart', 'aria-label': 'Beginning or pattern of the key', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
const type = h('select', { 'aria-label': 'Type', onchange: () => search() }), database = databases(() => search());
const list = h('div', { class: 'card list' }), value = h('div', { class: 'card value' }), status = h('p', { class: 'none', role: 'status' });

export function open(page, [db, wanted]) {
  const first = !page.firstChild;
  if (first) {
    put(type, h('option', { value: '' }, 'every type'), state.live.types.map(t => h('option', { value: t.name }, t.name)));
    put(page, h('div', { class: 'bar' }, h('h1', {}, 'Keys'), h('form', { class: 'search', role: 'search', onsubmit: e => { e.preventDefault(); search(); } }, pattern, type, database, h('button', { class: 'main' }, 'Search'))),
      h('div', { class: 'browser' }, list, value));
  }
  if (wanted !== undefined) {
    database.value = db;
    pattern.value = wanted;
    type.value = '';
  }
  if (first || wanted !== undefined) search().then(() => { if (wanted !== undefined && keys.length === 1) look(keys[0]); });
  pattern.focus();
}

function search() {
  query = { database: +database.value, pattern: patternOf(pattern.value), type: type.value };
  keys = [];
  cursor = '';
  // The search cannot find a deleted key, so offer the history of the name as it was typed.
  const history = pattern.value !== '' && state.live.rights.read && historyOf(query.database, raw(pattern.value));
  put(value, h('p', { class: 'none' }, 'Choose a key to see its value.'), history);
  return further();
}

// further finds about a hundred more keys. In a large database with few matches, that takes several requests.
async function further() {
  const mine = ++turn, wanted = keys.length + 100, seen = new Set(keys.map(k => k.key));
  if (!state.live.rights.read) { put(list, h('p', { class: 'none' }, 'The console shows statistics only: see the setting console.')); return; }
  try {
    for (let step = 0; cursor !== '0' && keys.length < wanted && step < stepsMost; step++) {
      draw('Searching…');
      const found = await post('/console/keys', { ...query, cursor });
      if (mine !== turn) return; // another search has begun
      cursor = found.cursor;
      for (const k of found.keys) if (!seen.has(k.key)) { seen.add(k.key); keys.push(k); }
    }
    draw();
  } catch (error) {
    draw(error.message);
  }
}

const brief = name => name.length > 200 ? `${name.slice(0, 200)}…` : name;

function draw(note) {
  status.textContent = note ?? counted(keys.length, 'key') + (cursor === '0' ? '' : ' so far');
  const rows = keys.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
    .map(k => [h('button', { class: 'link', title: brief(k.name), onclick: () => look(k) }, brief(k.name)), k.type, k.ttl < 0 ? '–' : span(k.ttl / 1000), sizeOf(k)]);
  const scrolled = list.querySelector('.wide')?.scrollTop ?? 0;
  put(list, table(['key', 'type', '#expires in', '#size'], rows, { empty: note ? '' : cursor === '0' ? 'No key matches.' : 'No match yet: there are more keys to search.' }),
    h('div', { class: 'foot' }, status, h('span', { class: 'buttons' },
      !note && keys.length > 1 && state.live.rights.write && h('button', { class: 'danger', onclick: removeAll }, 'Delete these…'),
      cursor !== '0' && note !== 'Searching…' && h('button', { onclick: further }, 'More'))));
  list.querySelector('.wide').scrollTop = scrolled;
}

function removeAll() {
  const listed = [...keys], db = query.database;
  ask({ question: `Delete ${counted(listed.length, 'key')}?`, button: 'Delete', danger: true,
    text: `The listed keys of database ${db} that match ${query.pattern} are gone on all nodes.${cursor === '0' ? '' : ' Keys that the search has not found yet stay.'}` }, async () => {
    for (let i = 0; i < listed.length; i += 200) await pipeline(db, listed.slice(i, i + 200).map(k => ['UNLINK', atob(k.key)]));
    tell(`${counted(listed.length, 'key')} deleted.`);
    search();
  });
}

async function look(k) {
  const root = h('div'); // its own, so that a late reply for an earlier key is not shown
  put(value, root, historyOf(query.database, atob(k.key)));
  await new Value(root, query.database, atob(k.key), now => {
    if (now) Object.assign(k, now);
    else keys = keys.filter(other => other !== k);
    draw();
  }).load();
  if (innerWidth < 900) value.scrollIntoView();
}
