// Where the memory goes: the parts of the process, a tree of prefixes and the biggest keys. The page scans a limited number of keys, and only on request.
import { databases, h, put, renew, table } from './dom.js';
import { bytes, count, counted, percent } from './format.js';
import { call, decode, literal, patternOf, pipeline, raw, readable } from './redis.js';
import { nameOf, state, total } from './state.js';

// One click measures about keysPerClick keys, in at most stepsPerClick steps. The page keeps at most keysMost.
const keysPerClick = 10000, stepsPerClick = 100, keysMost = 200000, perStep = 500, listed = 25;
let scan;
const pattern = h('input', { type: 'search', placeholder: 'All keys, or a pattern', 'aria-label': 'Beginning or pattern of the keys', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
const database = databases(), status = h('div', { class: 'foot scanned', role: 'status' });
const tree = h('section', { class: 'card tree', hidden: true }), biggest = h('section', { class: 'card biggest', hidden: true });

const resident = h('section', { class: 'card resident' });
const parts = { data: 'keys and values', indexes: 'search indexes', retained: 'snapshots and deleted values', free: 'free space in tables', buffers: 'clients and scripts', runtime: 'logs and Go runtime', code: 'program code' };

export function show() {
  const { node, server, memory } = state.live.facts, sum = total(Object.values(server.resident_bytes));
  const available = Math.max(server.budget_bytes - sum, 0);
  const sizes = { ...server.resident_bytes, available }, names = server.budget_bytes > 0 ? { ...parts, available: 'still available' } : parts;
  const segment = part => {
    const e = h('i', { 'data-part': part, title: `${names[part]}: ${bytes(sizes[part])}` });
    e.style.width = `${sizes[part] / (sum + available) * 100}%`;
    return e;
  };
  const limit = memory.limit_bytes > 0 && h('small', {}, ` Its data takes ${percent(memory.used_bytes / memory.limit_bytes)} of the limit of ${bytes(memory.limit_bytes)}`);
  renew(resident, h('h2', {}, `Node ${nameOf(node.node_id)} uses ${bytes(sum)}`, limit),
    h('div', { 'aria-hidden': 'true' }, Object.keys(names).map(segment)),
    h('ul', {}, Object.entries(names).map(([part, name]) => h('li', {}, h('i', { 'data-part': part }), `${name} `, h('b', {}, bytes(sizes[part]))))));
}

export function open(page) {
  if (page.firstChild) return;
  if (!state.live.rights.read) { put(page, resident, h('p', { class: 'none' }, 'The console shows statistics only: see the setting console.')); return; }
  put(page, h('div', { class: 'bar' }, h('h1', {}, 'Memory'), h('form', { class: 'search', onsubmit: e => { e.preventDefault(); begin(); } }, pattern, database, h('button', { class: 'main' }, 'Measure'))),
    resident, status, h('div', { class: 'two' }, tree, biggest));
  put(status, h('p', { class: 'none' }, `Measure reads the names and sizes of about ${count(keysPerClick)} keys, and shows the memory by prefix and the biggest keys.`));
}

function begin() {
  scan = { database: +database.value, pattern: raw(patternOf(pattern.value)), cursor: '0', keys: new Map(), opened: new Set() };
  further(scan);
}

async function further(s) {
  const wanted = s.keys.size + keysPerClick;
  try {
    if (s.pattern === '*') s.all = await call(s.database, 'DBSIZE').catch(() => undefined);
    for (let step = 0; !s.complete && s.keys.size < wanted && step < stepsPerClick; step++) {
      put(status, h('p', { class: 'none' }, `Measuring… ${counted(s.keys.size, 'key')}`));
      const [cursor, found] = await call(s.database, 'SCAN', s.cursor, 'MATCH', s.pattern, 'COUNT', perStep);
      for (let at = 0; at < found.length; at += perStep) {
        const keys = found.slice(at, at + perStep), sizes = await pipeline(s.database, keys.map(key => ['MEMORY', 'USAGE', key]));
        keys.forEach((key, i) => { if (sizes[i] !== null) s.keys.set(key, sizes[i]); });
      }
      if (s !== scan) return; // another one has begun
      s.cursor = cursor;
      s.complete = cursor === '0';
    }
    s.biggest = [...s.keys].sort((a, b) => b[1] - a[1]).slice(0, listed);
    s.types = await pipeline(s.database, s.biggest.map(([key]) => ['TYPE', key]));
    if (s === scan) draw();
  } catch (error) {
    put(status, h('p', { class: 'bad' }, error.message));
  }
}

// children groups the keys below a prefix by their next part, the largest group first. Keys without a further colon are the group "".
function children(keys, prefix) {
  const groups = Map.groupBy(keys, ([key]) => key.slice(prefix.length, key.indexOf(':', prefix.length) + 1 || prefix.length));
  return [...groups].map(([part, keys]) => ({ part, keys, memory: total(keys.map(([, size]) => size)) })).sort((a, b) => b.memory - a.memory);
}

const link = (key, suffix, text) => decode(key) === null ? text : h('a', { href: `#/keys/${scan.database}/${encodeURIComponent(exact(decode(key), suffix))}` }, text);
// exact escapes the first character too, because a search without a special character is one for a beginning.
const exact = (text, suffix) => suffix || literal(text) !== text ? literal(text) + suffix : `\\${text}`;

function branch(keys, prefix, depth, whole) {
  const all = children(keys, prefix), rest = all.slice(listed);
  const row = (name, n, memory, more) => {
    const bar = h('i'), cell = h('div', {}, name);
    bar.style.width = `${memory / whole * 100}%`;
    cell.style.paddingLeft = `${depth * 16}px`;
    return [cell, h('span', { class: 'progress' }, bar), count(n), bytes(memory), more];
  };
  return [...all.slice(0, listed).flatMap(({ part, keys, memory }) => {
    const path = prefix + part, opened = scan.opened.has(path), leaf = keys.every(([key]) => !key.includes(':', path.length));
    if (!part) return [row(h('span', { class: 'none leaf' }, 'no further prefix'), keys.length, memory)];
    const toggle = () => { scan.opened[opened ? 'delete' : 'add'](path); draw(); };
    const name = leaf ? h('code', { class: 'leaf' }, readable(part)) : h('button', { class: 'link', 'aria-expanded': String(opened), onclick: toggle }, readable(part));
    return [row(name, keys.length, memory, link(path, '*', 'keys')), ...opened ? branch(keys, path, depth + 1, whole) : []];
  }), ...rest.length ? [row(h('span', { class: 'none leaf' }, `${count(rest.length)} more prefixes`), total(rest.map(g => g.keys.length)), total(rest.map(g => g.memory)))] : []];
}

function draw() {
  const keys = [...scan.keys], whole = total([...scan.keys.values()]), share = scan.all > keys.length ? ` of ${count(scan.all)} (${percent(keys.length / scan.all)})` : '';
  const extent = scan.complete ? `All ${counted(keys.length, 'key')}: ${bytes(whole)}.`
    : `A sample of ${counted(keys.length, 'key')}${share}: ${bytes(whole)}. The figures count only these, and a bigger key may be among the others.`;
  put(status, h('p', {}, h('span', { class: !scan.complete && 'odd' }, extent), h('span', { class: 'none' }, ' Sizes are those of one replica, and estimates for collections.')),
    !scan.complete && keys.length < keysMost && h('button', { onclick: () => further(scan) }, 'Measure more'));
  tree.hidden = biggest.hidden = false;
  put(tree, h('h2', {}, 'By prefix'), table(['prefix', '', '#keys', '#memory', '#'], branch(keys, '', 0, whole), { widths: [40, 20, 13, 18, 9], empty: 'No key matches.' }));
  put(biggest, h('h2', {}, 'Biggest keys', !scan.complete && h('small', {}, ' in the sample')),
    table(['key', 'type', '#memory'], scan.biggest.map(([key, size], i) => [h('code', {}, link(key, '', readable(key))), scan.types[i], bytes(size)]), { widths: [56, 20, 24], empty: 'No key matches.' }));
}
