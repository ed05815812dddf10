// Where the memory goes: the parts of the process, and on request a scan of all keys, which the servers do.
import { h, put, renew, table } from './dom.js';
import { bytes, count, counted, percent } from './format.js';
import { decode, literal, raw, readable } from './redis.js';
import { lines } from './server.js';
import { nameOf, state, total } from './state.js';
import { tiles } from './treemap.js';

// running is the AbortController of the current scan. zoom has the IDs of the prefixes that the user has opened, from the outside in.
let report, running, zoom = [];
const plain = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };
const prefix = h('input', { type: 'search', placeholder: 'All keys, or a prefix', 'aria-label': 'Prefix of the keys', ...plain });
const separators = h('input', { value: ':-/._|', size: 6, maxlength: 16, ...plain });
const button = h('button', { class: 'main' }, 'Scan'), status = h('div', { class: 'foot scanned', role: 'status' });
const trail = h('h2', { class: 'trail' }), map = h('div', { class: 'treemap' }), tables = h('div', { class: 'two' });
const result = h('div', { hidden: true }, h('section', { class: 'card' }, trail, map), tables);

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
  const compression = memory.plain_bytes > memory.used_bytes && h('p', { class: 'none' }, `Compression stores ${bytes(memory.plain_bytes)} of data in ${bytes(memory.used_bytes)}.`);
  renew(resident, h('h2', {}, `Node ${nameOf(node.node_id)} uses ${bytes(sum)}`, limit), compression,
    h('div', { 'aria-hidden': 'true' }, Object.keys(names).map(segment)),
    h('ul', {}, Object.entries(names).map(([part, name]) => h('li', {}, h('i', { 'data-part': part }), `${name} `, h('b', {}, bytes(sizes[part]))))));
}

export function open(page) {
  if (page.firstChild) return;
  if (!state.live.rights.read) { put(page, resident, h('p', { class: 'none' }, 'The console shows statistics only: see the setting console.')); return; }
  const onsubmit = e => { e.preventDefault(); if (running) running.abort(); else scan(); };
  put(page, h('div', { class: 'bar' }, h('h1', {}, 'Memory'), h('form', { class: 'search', onsubmit }, prefix, h('label', { class: 'none' }, 'Separators ', separators), button)),
    resident, status, result);
  put(status, h('p', { class: 'none' }, 'A scan measures every key that you may read, in all databases. It runs inside the servers, and gives way to other clients.'));
  new ResizeObserver(() => report && requestAnimationFrame(draw)).observe(map);
}

async function scan() {
  running = new AbortController();
  report = { scanned: 0, keys: 0, bytes: 0 };
  zoom = [];
  draw();
  try {
    for await (const line of lines('/console/memory', { prefix: prefix.value, separators: separators.value }, running.signal)) {
      Object.assign(report, line);
      draw();
    }
  } catch (error) {
    report.problem = running.signal.aborted ? 'you cancelled it' : error.message;
  }
  running = null;
  draw();
}

const rawName = item => item.name_base64 ? atob(item.name_base64) : raw(item.name);
const keyName = key => readable(rawName(key)) + (key.truncated ? '…' : '');
const atLeast = usage => usage.at_least ? '≥ ' : '';
// exact escapes the first character too, because a search without a special character is one for a beginning.
const exact = (text, suffix) => suffix || literal(text) !== text ? literal(text) + suffix : `\\${text}`;

// address returns the address of a key or prefix on the Keys page, or false if its name cannot be typed there.
function address(item, isPrefix) {
  const text = decode(rawName(item));
  return text !== null && `#/keys/${item.database}/${encodeURIComponent(exact(text, isPrefix ? '*' : ''))}`;
}

const itemOf = (label, usage, more) => ({ label, usage, bytes: usage.bytes, size: atLeast(usage) + bytes(usage.bytes), ...more,
  title: `${label}\n${atLeast(usage)}${bytes(usage.bytes)} (${percent(usage.bytes / report.bytes)}) in ${counted(usage.keys, 'key')}` });
const zoomTo = path => () => { zoom = path; draw(); };

// branch returns the item of a database or prefix. Its children are the longer prefixes, the biggest keys outside of them, and the rest.
function branch(node, above, color) {
  const id = `${node.database}/${rawName(node)}`, path = [...above, id], isDatabase = above.length === 0;
  const prefixes = (node.prefixes ?? []).filter(p => p.bytes >= node.bytes / 1000 || (isDatabase && !p.at_least));
  const has = (p, key) => key.database === p.database && rawName(key).startsWith(rawName(p));
  const keys = report.biggest.filter(key => key.bytes >= node.bytes / 100 && has(node, key) && !prefixes.some(p => has(p, key)));
  const colorOf = i => isDatabase ? `c${(node.database + i) % 5 + 1}` : color;
  const children = [...prefixes.map((p, i) => branch(p, path, colorOf(i))), ...keys.map((key, i) => {
    const href = address(key, key.truncated);
    return itemOf(keyName(key), { keys: 1, bytes: key.bytes }, { color: colorOf(prefixes.length + i), open: href && (() => { location.hash = href; }) });
  })].sort((a, b) => b.bytes - a.bytes);
  const rest = { keys: node.keys - total(children.map(c => c.usage.keys)), bytes: node.bytes - total(children.map(c => c.bytes)) };
  if (children.length > 0 && rest.keys > 0 && rest.bytes > 0) children.push(itemOf('other keys', rest, { color }));
  return itemOf(isDatabase ? `database ${node.database}` : readable(rawName(node)), node, { id, color, children, href: address(node, true), open: zoomTo(path) });
}

function progress(share) {
  const bar = h('i');
  bar.style.width = `${share * 100}%`;
  return h('span', { class: 'progress' }, bar);
}

function drawStatus() {
  const found = `${counted(report.keys, 'key')}: ${bytes(report.bytes)}.`, scanned = `${Math.floor(report.scanned * 100)} %`;
  button.textContent = running ? 'Cancel' : 'Scan';
  if (report.complete) renew(status, h('p', {}, `All ${found}`, h('span', { class: 'none' }, ' Each key that you may read counts once, however many replicas it has.')));
  else if (running) renew(status, h('p', {}, `Scanning… ${scanned}, ${found}`), progress(report.scanned));
  else renew(status, h('p', { class: 'odd' }, `Incomplete: the scan covered ${scanned} (${report.problem}). It found ${found}`));
}

function draw() {
  drawStatus();
  result.hidden = report.keys === 0;
  if (result.hidden) return;
  const databases = report.databases.map(db => branch(db, [], 'c6'));
  const opened = databases.length === 1 ? databases : [{ label: 'All databases', children: databases, open: zoomTo([]) }];
  for (const id of zoom) opened.push(...opened.at(-1).children.filter(child => child.id === id));
  const here = opened.pop(), items = here.children.length > 0 ? here.children : [here];
  renew(trail, opened.map(item => [h('button', { class: 'link', onclick: item.open }, item.label), ' › ']), here.label,
    h('small', {}, here.href ? h('a', { href: here.href }, 'Browse these keys') : 'Click a tile to open it'));
  renew(map, tiles(items, [0, 0, map.clientWidth, map.clientHeight]));

  const usages = (column, rows) => h('section', { class: `card by-${column}` }, h('h2', {}, `By ${column}`), table([column, '', '#keys', '#memory'],
    rows.map(([name, u]) => [name, progress(u.bytes / report.bytes), atLeast(u) + count(u.keys), atLeast(u) + bytes(u.bytes)]), { widths: [38, 18, 22, 22] }));
  const biggest = report.biggest.map(key => [h('code', { title: keyName(key) }, h('a', { href: address(key, key.truncated) }, keyName(key))), key.database, key.type, bytes(key.bytes)]);
  renew(tables, h('div', {},
    usages(here.id ? 'prefix' : 'database', items.map(item => [item.open ? h('button', { class: 'link', onclick: item.open }, item.label) : item.label, item.usage])),
    usages('type', report.types.map(t => [t.type, t])),
    usages('expiry', [['with an expiry', report.with_expiry], ['without an expiry', report.without_expiry]])),
  h('section', { class: 'card biggest' }, h('h2', {}, 'Biggest keys'), table(['key', '#database', 'type', '#memory'], biggest, { widths: [46, 16, 19, 19] })));
}
