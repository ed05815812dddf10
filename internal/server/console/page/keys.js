// The key browser: search by prefix and type, and look at a value.
import { ask, tell } from './dialog.js';
import { h, put, table } from './dom.js';
import { bytes, count, span } from './format.js';
import { post } from './server.js';

let rights = {}, keys = [], cursor = '0', turn = 0;
// types has the data types by name: the unit of their size, and the columns of their elements.
let types = {};
const prefix = h('input', { type: 'search', placeholder: 'Beginning of the key', 'aria-label': 'Beginning of the key', autocomplete: 'off', spellcheck: 'false' });
const type = h('select', { 'aria-label': 'Type' }, h('option', { value: '' }, 'every type'));
const database = h('select', { 'aria-label': 'Database' }, Array.from({ length: 16 }, (_, n) => h('option', { value: n }, `database ${n}`)));
const list = h('div', { class: 'card list' }), value = h('div', { class: 'card value' }), state = h('p', { class: 'none', role: 'status' });

const size = k => {
  const { unit, units } = types[k.type] ?? {};
  return k.size < 0 ? '–' : unit ? `${count(k.size)} ${k.size === 1 ? unit : units}` : bytes(k.size);
};
const life = ms => ms < 0 ? '–' : span(ms / 1000);
const binary = text => Uint8Array.from(atob(text), c => c.charCodeAt(0));
const encode = bytes => { let s = ''; for (const b of bytes) s += String.fromCharCode(b); return btoa(s); };
const word = text => encode(new TextEncoder().encode(text));

// learn takes the user's rights and the data types from the server.
function learn(live) {
  rights = live.rights;
  for (const t of live.types) {
    if (!types[t.name]) type.append(h('option', { value: t.name }, t.name));
    types[t.name] = t;
  }
}

export function open(page, live) {
  if (live) learn(live);
  if (!page.firstChild) {
    put(page, h('div', { class: 'bar' }, h('h1', {}, 'Keys'), h('form', { class: 'search', role: 'search', onsubmit: e => { e.preventDefault(); search(); } }, prefix, type, database, h('button', { class: 'main' }, 'Search'))),
      h('div', { class: 'browser' }, list, value));
    type.addEventListener('change', search);
    database.addEventListener('change', search);
    put(value, h('p', { class: 'none' }, 'Choose a key to see its value.'));
    if (live) search();
  }
  prefix.focus();
}

export function show(live) {
  const first = rights.user === undefined;
  learn(live);
  if (first && list.isConnected) search();
}

async function search() {
  keys = [];
  cursor = '';
  await further();
}

// further finds about a hundred more keys. In a large database with few matches, that takes several requests.
async function further() {
  const mine = ++turn, wanted = keys.length + 100, seen = new Set(keys.map(k => k.key));
  if (!rights.read) { put(list, h('p', { class: 'none' }, 'The console shows statistics only: see the setting console.')); return; }
  do {
    state.textContent = 'Searching…';
    draw();
    try {
      const found = await post('/console/keys', { database: +database.value, prefix: prefix.value, type: type.value, cursor });
      if (mine !== turn) return; // another search has begun
      cursor = found.cursor;
      for (const k of found.keys) if (!seen.has(k.key)) { seen.add(k.key); keys.push(k); }
    } catch (error) {
      state.textContent = error.message;
      draw();
      return;
    }
  } while (cursor !== '0' && keys.length < wanted && !document.hidden);
  state.textContent = cursor === '0' ? `${count(keys.length)} ${keys.length === 1 ? 'key' : 'keys'}` : `${count(keys.length)} keys so far`;
  draw();
}

function draw() {
  const rows = keys.map(k => [h('button', { class: 'link', onclick: () => look(k.key) }, k.name), k.type, life(k.ttl), size(k)]);
  put(list, table(['key', 'type', '#expires in', '#size'], rows, { empty: state.textContent === 'Searching…' ? '' : 'No key begins like this.' }),
    h('div', { class: 'foot' }, state, cursor !== '0' && cursor !== '' && h('button', { onclick: further }, 'More')));
}

async function run(...args) {
  const reply = await post('/console/command', { database: +database.value, args });
  if (reply.failed) throw new Error(reply.text);
  return reply.text;
}

// content shows the elements of a value that is not text.
function content(k) {
  const shown = k.elements ?? [], cells = { list: (e, i) => [i, ...e], stream: ([id, ...fields]) => [id, fields.flatMap((f, i) => i % 2 ? [] : h('div', {}, `${f}: ${fields[i + 1]}`))] }[k.type] ?? (e => e);
  return [table(types[k.type]?.columns ?? ['element'], shown.map(cells)),
    shown.length < k.size && !types[k.type]?.summary && h('p', { class: 'none' }, `The ${k.type === 'stream' ? 'last' : 'first'} ${count(shown.length)} of ${size(k)}.`)];
}

async function look(key) {
  let k;
  try {
    k = await post('/console/value', { database: +database.value, key });
  } catch (error) {
    put(value, h('p', { class: 'bad' }, error.message));
    return;
  }
  const text = h('textarea', { readonly: !rights.write || k.binary || k.large || k.type !== 'string', spellcheck: 'false', 'aria-label': 'Value' });
  text.value = k.large ? '' : k.value;
  const seconds = h('input', { type: 'number', min: 1, placeholder: 'never', 'aria-label': 'Expires in seconds', value: k.ttl < 0 ? '' : Math.ceil(k.ttl / 1000) });
  const expires = seconds.value;
  const save = async () => {
    try {
      if (!text.readOnly && text.value !== k.value) {
        if ((await post('/console/value', { database: +database.value, key })).value !== k.value) throw new Error(`${k.name} has changed since you opened it. Open it again.`);
        await run(word('SET'), key, word(text.value), word('XX'), word('KEEPTTL'));
      }
      if (seconds.value !== expires) await (seconds.value === '' ? run(word('PERSIST'), key) : run(word('EXPIRE'), key, word(seconds.value)));
      tell(`${k.name} is saved.`);
      look(key);
    } catch (error) { tell(error.message, true); }
  };
  const remove = () => ask({ question: `Delete ${k.name}?`, text: 'The key and its value are gone on all nodes.', button: 'Delete', danger: true }, async () => {
    await run(word('DEL'), key);
    keys = keys.filter(other => other.key !== key);
    put(value, h('p', { class: 'none' }, `${k.name} is deleted.`));
    draw();
  });
  put(value, h('h2', {}, k.name), h('p', { class: 'none' }, `${k.type} · ${size(k)} · ${k.ttl < 0 ? 'does not expire' : `expires in ${life(k.ttl)}`}${k.binary ? ' · not text, so it is quoted' : ''}`),
    k.large ? h('p', {}, 'This value is too large for the console: use ', h('code', {}, k.type === 'string' ? 'vega-client get' : 'redis-cli'), '.') : k.type === 'string' ? text : content(k),
    rights.write && h('div', { class: 'buttons' }, h('label', {}, 'Expires in ', seconds, ' s'), h('button', { class: 'main', onclick: save }, 'Save'), h('button', { class: 'danger', onclick: remove }, 'Delete')));
  if (innerWidth < 900) value.scrollIntoView({ block: 'nearest' });
}
