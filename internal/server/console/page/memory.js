// The Memory page. It breaks down the memory usage of this node's process. On request, it also has
// the servers scan all keys, and shows the usage by prefix, type and expiration.

import { keysURL } from './address.js';
import { h, setChildren, patchChildren, table } from './dom.js';
import { bytes, count, pluralize, percent } from './format.js';
import { decode, escapePattern, formatName, prefixOf, toBytes, readable } from './redis.js';
import { streamLines } from './server.js';
import { nameOf, state, total } from './state.js';
import { tiles } from './treemap.js';
import { typeLabel } from './types.js';

// activeScan is the AbortController for the scan in progress. zoom lists the IDs of the prefixes
// that the user has opened in the treemap, outermost first.
let report;
let activeScan;
let zoom = [];
const inputOptions = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };
const prefix = h('input', {
  type: 'search',
  placeholder: 'Key prefix (optional)',
  'aria-label': 'Key prefix',
  oninput: () => prefix.setCustomValidity(''),
  ...inputOptions,
});

const separators = h('input', { value: ':-/._|', size: 6, maxlength: 16, ...inputOptions });
const button = h('button', { class: 'main' }, 'Scan');
const status = h('div', { class: 'foot scanned', role: 'status' });
const breadcrumbs = h('h2', { class: 'trail' });
const map = h('div', { class: 'treemap' });
const tables = h('div', { class: 'two' });
const result = h(
  'div',
  { hidden: true },
  h('section', { class: 'card' }, breadcrumbs, map),
  tables,
);

const resident = h('section', { class: 'card resident' });
const parts = {
  data: 'keys and values',
  indexes: 'search indexes',
  retained: 'snapshots and deleted values',
  free: 'free space in tables',
  buffers: 'clients and scripts',
  runtime: 'logs and Go runtime',
  code: 'program code',
};

// Returns a bar that is divided among the given parts. Its full width stands for whole bytes.
function bar(sizes, whole) {
  const segment = ([part, size]) => {
    const element = h('i', { 'data-part': part, title: `${parts[part]}: ${bytes(size)}` });
    element.style.width = `${(size / whole) * 100}%`;
    return element;
  };
  return h('div', { 'aria-hidden': 'true' }, Object.entries(sizes).map(segment));
}

export function show() {
  resident.hidden = !state.live.rights.statistics;
  if (resident.hidden) return;
  const { node, server, memory } = state.live.facts;
  const sizes = server.resident_bytes;
  const sum = total(Object.values(sizes));
  // The limit applies only to the data, so the rest of the process is shown in a separate bar.
  const limit = memory.limit_bytes > 0 && [
    h(
      'h2',
      {},
      `Data uses ${bytes(memory.used_bytes)} of the ${bytes(memory.limit_bytes)} limit `,
      h('small', {}, percent(memory.used_bytes / memory.limit_bytes)),
    ),
    bar({ data: memory.used_bytes }, memory.limit_bytes),
  ];
  const budget =
    server.budget_bytes > 0 && h('small', {}, `of a ${bytes(server.budget_bytes)} memory budget`);
  const compression =
    memory.plain_bytes > memory.used_bytes &&
    h(
      'p',
      { class: 'none' },
      `Compression reduces ${bytes(memory.plain_bytes)} of data to ${bytes(memory.used_bytes)}.`,
    );
  patchChildren(
    resident,
    limit,
    compression,
    h('h2', {}, `Node ${nameOf(node.node_id)} uses ${bytes(sum)} `, budget),
    bar(sizes, sum),
    h(
      'ul',
      {},
      Object.entries(parts).map(([part, name]) =>
        h('li', {}, h('i', { 'data-part': part }), `${name} `, h('b', {}, bytes(sizes[part]))),
      ),
    ),
  );
}

export function open(page) {
  if (page.firstChild) return;
  const { read, memoryScan } = state.live.rights;
  if (!read || !memoryScan) {
    const reason = read
      ? 'Scanning the keys requires permission to run SCAN and MEMORY USAGE.'
      : 'The "console" setting limits this console to statistics.';
    setChildren(
      page,
      h('div', { class: 'bar' }, h('h1', {}, 'Memory')),
      resident,
      h('p', { class: 'none' }, reason),
    );
    return;
  }
  const onsubmit = (event) => {
    event.preventDefault();
    if (activeScan) activeScan.abort();
    else scan();
  };
  setChildren(
    page,
    h(
      'div',
      { class: 'bar' },
      h('h1', {}, 'Memory'),
      h(
        'form',
        { class: 'search', onsubmit },
        prefix,
        h('label', { class: 'none' }, 'Separators ', separators),
        button,
      ),
    ),
    resident,
    status,
    result,
  );
  setChildren(
    status,
    h(
      'p',
      { class: 'none' },
      'A scan measures every key that you have permission to read, in all databases. ' +
        'It runs on the servers and yields to other clients.',
    ),
  );
  new ResizeObserver(() => report && requestAnimationFrame(draw)).observe(map);
}

async function scan() {
  const wanted = prefixOf(prefix.value);
  if (wanted === null) {
    prefix.setCustomValidity(
      'Enter a prefix, such as img: or img:*. Other patterns do not work here.',
    );
    prefix.reportValidity();
    return;
  }
  activeScan = new AbortController();
  report = { scanned: 0, keys: 0, bytes: 0 };
  zoom = [];
  draw();
  try {
    for await (const line of streamLines(
      '/console/memory',
      { prefix: wanted, separators: separators.value },
      activeScan.signal,
    )) {
      Object.assign(report, line);
      draw();
    }
  } catch (error) {
    report.problem = activeScan.signal.aborted ? 'you canceled it' : error.message;
  }
  activeScan = null;
  draw();
}

const rawName = (item) => (item.name_base64 ? atob(item.name_base64) : toBytes(item.name));
const keyName = (key) => formatName(rawName(key)) + (key.truncated ? '…' : '');
const atLeast = (usage) => (usage.at_least ? '≥ ' : '');

// Returns the Keys page URL for a key or prefix, or false if the prefix cannot be typed into the
// search field.
function keysPageURL(item, isPrefix) {
  const { database } = item;
  const name = rawName(item);
  if (!isPrefix) return keysURL({ database, search: formatName(name), key: name });
  const text = decode(name);
  return text !== null && keysURL({ database, search: `${escapePattern(text)}*` });
}

const itemOf = (label, usage, more) => ({
  label,
  usage,
  bytes: usage.bytes,
  size: atLeast(usage) + bytes(usage.bytes),
  ...more,
  title:
    `${label}\n${atLeast(usage)}${bytes(usage.bytes)} ` +
    `(${percent(usage.bytes / report.bytes)}) in ${pluralize(usage.keys, 'key')}`,
});

const zoomTo = (path) => () => {
  zoom = path;
  draw();
};

// Returns the number of bytes at the start of a and b that are equal.
function sharedLength(a, b = '') {
  let n = 0;
  while (n < a.length && a[n] === b[n]) n++;
  return n;
}

// Gives each item a caption for its tile, where there is only space for the part of its name that
// differs. The caption omits the parent's prefix, and most of any long stem that the item shares
// with a sibling. For example, img:thumbnail1920x1080a is shown as …1080a next to its sibling
// img:thumbnail1920x1080b.
function addCaptions(items, parentName) {
  const maxStem = 8;
  const context = 4;
  const sorted = items.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  sorted.forEach((item, i) => {
    const { name } = item;
    const shared = Math.max(
      sharedLength(name, sorted[i - 1]?.name),
      sharedLength(name, sorted[i + 1]?.name),
    );
    const hasLongStem = shared - parentName.length > maxStem;
    let start = hasLongStem ? shared - context : parentName.length;
    // Do not start in the middle of a UTF-8 sequence.
    while (start > 0 && (name.charCodeAt(start) & 0xc0) === 0x80) start--;
    if (start < name.length) item.caption = (hasLongStem ? '…' : '') + readable(name.slice(start));
  });
}

// Builds the treemap item for a database or prefix. Its children are the longer prefixes, the
// largest keys that match none of those prefixes, and one item for all remaining keys.
function branch(node, parentPath, color) {
  const id = `${node.database}/${rawName(node)}`;
  const path = [...parentPath, id];
  const isDatabase = parentPath.length === 0;
  const prefixes = (node.prefixes ?? []).filter(
    (p) => p.bytes >= node.bytes / 1000 || (isDatabase && !p.at_least),
  );
  const contains = (p, key) => key.database === p.database && rawName(key).startsWith(rawName(p));
  const keys = report.biggest.filter(
    (key) =>
      key.bytes >= node.bytes / 100 &&
      contains(node, key) &&
      !prefixes.some((p) => contains(p, key)),
  );
  const colorOf = (i) => (isDatabase ? `c${((node.database + i) % 5) + 1}` : color);
  const children = [
    ...prefixes.map((p, i) => branch(p, path, colorOf(i))),
    ...keys.map((key, i) => {
      const href = keysPageURL(key, key.truncated);
      return itemOf(
        keyName(key),
        { keys: 1, bytes: key.bytes },
        {
          name: rawName(key),
          color: colorOf(prefixes.length + i),
          open:
            href &&
            (() => {
              location.hash = href;
            }),
        },
      );
    }),
  ].sort((a, b) => b.bytes - a.bytes);
  addCaptions(children, rawName(node));
  const rest = {
    keys: node.keys - total(children.map((c) => c.usage.keys)),
    bytes: node.bytes - total(children.map((c) => c.bytes)),
  };
  if (children.length > 0 && rest.keys > 0 && rest.bytes > 0) {
    children.push(itemOf('other keys', rest, { color }));
  }
  return itemOf(isDatabase ? `database ${node.database}` : readable(rawName(node)), node, {
    id,
    name: rawName(node),
    color,
    children,
    href: keysPageURL(node, true),
    open: zoomTo(path),
  });
}

function progress(share) {
  const bar = h('i');
  bar.style.width = `${share * 100}%`;
  return h('span', { class: 'progress' }, bar);
}

function drawStatus() {
  const found = `${pluralize(report.keys, 'key')}: ${bytes(report.bytes)}.`;
  const scanned = `${Math.floor(report.scanned * 100)}%`;
  button.textContent = activeScan ? 'Cancel' : 'Scan';
  if (report.complete) {
    patchChildren(
      status,
      h(
        'p',
        {},
        `All ${found}`,
        h(
          'span',
          { class: 'none' },
          ' Each readable key is counted once, regardless of its number of replicas.',
        ),
      ),
    );
  } else if (activeScan) {
    patchChildren(status, h('p', {}, `Scanning… ${scanned}, ${found}`), progress(report.scanned));
  } else {
    patchChildren(
      status,
      h(
        'p',
        { class: 'odd' },
        `Incomplete: the scan covered ${scanned} (${report.problem}). It found ${found}`,
      ),
    );
  }
}

function draw() {
  drawStatus();
  result.hidden = report.keys === 0;
  if (result.hidden) return;
  const databases = report.databases.map((db) => branch(db, [], 'c6'));
  const opened =
    databases.length === 1
      ? databases
      : [{ label: 'All databases', children: databases, open: zoomTo([]) }];
  for (const id of zoom) opened.push(...opened.at(-1).children.filter((child) => child.id === id));
  const current = opened.pop();
  const items = current.children.length > 0 ? current.children : [current];
  patchChildren(
    breadcrumbs,
    opened.map((item) => [h('button', { class: 'link', onclick: item.open }, item.label), ' › ']),
    current.label,
    h(
      'small',
      {},
      current.href
        ? h('a', { href: current.href }, 'Browse these keys')
        : 'Click a tile to open it',
    ),
  );
  patchChildren(map, tiles(items, [0, 0, map.clientWidth, map.clientHeight]));

  const usages = (column, rows) =>
    h(
      'section',
      { class: `card by-${column}` },
      h('h2', {}, `By ${column}`),
      table(
        [column, '', '#keys', '#memory'],
        rows.map(([name, usage]) => [
          name,
          progress(usage.bytes / report.bytes),
          atLeast(usage) + count(usage.keys),
          atLeast(usage) + bytes(usage.bytes),
        ]),
        { widths: [38, 18, 22, 22] },
      ),
    );
  const biggest = report.biggest.map((key) => [
    h(
      'code',
      { title: keyName(key) },
      h('a', { href: keysPageURL(key, key.truncated) }, keyName(key)),
    ),
    key.database,
    typeLabel(key.type),
    bytes(key.bytes),
  ]);
  patchChildren(
    tables,
    h(
      'div',
      {},
      usages(
        current.id ? 'prefix' : 'database',
        items.map((item) => [
          item.open ? h('button', { class: 'link', onclick: item.open }, item.label) : item.label,
          item.usage,
        ]),
      ),
      usages(
        'type',
        report.types.map((t) => [typeLabel(t.type), t]),
      ),
      usages('expiry', [
        ['with a TTL', report.with_expiry],
        ['without a TTL', report.without_expiry],
      ]),
    ),
    h(
      'section',
      { class: 'card biggest' },
      h('h2', {}, 'Largest keys'),
      table(['key', '#database', 'type', '#memory'], biggest, { widths: [46, 16, 19, 19] }),
    ),
  );
}
