// The Keys page, which finds keys by name, pattern and type, and shows one of them. The page always
// shows what its address says (see keysURL).

import { keysURL, parseKeysURL } from './address.js';
import { createKey } from './create.js';
import { confirmAction, notify } from './dialog.js';
import { databaseField, h, patchChildren, setChildren, table } from './dom.js';
import { Editor } from './edit.js';
import { pluralize, duration } from './format.js';
import { historyOf } from './history.js';
import { parseName, patternOf, toBytes } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';
import { sizeOf, typeLabel } from './types.js';
import { Value } from './value.js';

// The maximum number of requests for one search. Each request takes up to 0.3 seconds.
const maxRequests = 30;
// Limits on the keys in one request to delete them, which keep it within the node's limits.
const maxBatchKeys = 100;
const maxBatchBytes = 2 << 20;

// view is the current address, as parseKeysURL returns it. found holds the results of its search.
let view;
let found;

const pattern = h('input', {
  type: 'search',
  placeholder: 'Name, prefix or user:*:cart',
  'aria-label': 'Key name, prefix or pattern',
  autocomplete: 'off',
  autocapitalize: 'off',
  spellcheck: 'false',
});
const type = h('select', { 'aria-label': 'Type', onchange: submitSearch });
const database = databaseField(submitSearch);
const list = h('div', { class: 'card list' });
const value = h('div', { class: 'card value' });

export function open(page, parts) {
  if (!state.live.rights.read) {
    setChildren(
      page,
      h('div', { class: 'bar' }, h('h1', {}, 'Keys')),
      h('p', { class: 'none' }, 'The "console" setting limits this console to statistics.'),
    );
    return;
  }
  if (!page.contains(list)) build(page);
  // The link in the header has no parts, and returns to the previous view.
  go(parts.length > 0 || !view ? parseKeysURL(parts) : view, { replace: true });
  pattern.focus();
}

function build(page) {
  setChildren(
    type,
    h('option', { value: '' }, 'all types'),
    state.live.types.map((t) => h('option', { value: t.name }, typeLabel(t.name))),
  );
  setChildren(
    page,
    h(
      'div',
      { class: 'bar' },
      h('h1', {}, 'Keys'),
      h(
        'form',
        { class: 'search', role: 'search', onsubmit: submitSearch },
        pattern,
        type,
        h('label', {}, 'database ', database),
        h('button', { class: 'main' }, 'Search'),
      ),
    ),
    h('div', { class: 'browser' }, list, value),
  );
}

function submitSearch(event) {
  event.preventDefault();
  go(parseKeysURL([database.value, pattern.value, type.value]), { refresh: true });
}

function saveAddress(replace) {
  const url = keysURL(view);
  // A reply can arrive after the user has switched to another page.
  if (!location.hash.startsWith('#/keys') || url === location.hash) return;
  history[replace ? 'replaceState' : 'pushState'](null, '', url);
}

// Shows another view. It reads only the parts that differ from the current view, unless refresh is set.
function go(next, { replace, refresh } = {}) {
  const previous = refresh ? undefined : view;
  const differs = (...names) => !previous || names.some((name) => previous[name] !== next[name]);
  view = next;
  saveAddress(replace);
  if (differs('database', 'search', 'type')) search();
  if (differs('database', 'key', 'filter') || view.key === undefined) showKey();
}

function search() {
  database.value = view.database;
  pattern.value = view.search;
  type.value = view.type;
  found = { keys: new Map(), cursor: '' };
  loadMore();
}

// Loads about 100 more keys. In a large database with few matches, this takes several requests.
async function loadMore() {
  const results = found;
  const wanted = results.keys.size + 100;
  const query = { database: view.database, pattern: patternOf(view.search), type: view.type };
  // Text in quotes could be the name of a key either with or without them.
  const names = view.search ? [toBytes(view.search), parseName(view.search)].map(btoa) : [];
  results.searching = true;
  results.problem = undefined;
  try {
    for (let step = 0; step < maxRequests; step++) {
      drawList();
      const { cursor } = results;
      const reply = await post('/console/keys', { ...query, cursor, names: cursor ? [] : names });
      if (results !== found) return; // a newer search has started
      addKeys(reply);
      if (results.cursor === '0' || results.keys.size >= wanted) break;
    }
  } catch (error) {
    results.problem = error.message;
  }
  results.searching = false;
  drawList();
}

function addKeys({ exact = [], keys, cursor, noScan }) {
  for (const entry of [...exact, ...keys]) {
    const key = atob(entry.key);
    if (!found.keys.has(key))
      found.keys.set(key, { ...entry, key, isExact: exact.includes(entry) });
  }
  found.cursor = cursor;
  found.noScan = noScan;
  if (exact.length > 0 && view.key === undefined) {
    go({ ...view, key: atob(exact[0].key) }, { replace: true });
  }
}

const truncate = (name) => (name.length > 200 ? `${name.slice(0, 200)}…` : name);
const collator = new Intl.Collator('en', { numeric: true });

function keyRow(entry) {
  const name = truncate(entry.name);
  const onclick = () => {
    if (view.key === entry.key) showKey();
    else go({ ...view, key: entry.key, filter: '' });
    if (innerWidth < 900) value.scrollIntoView();
  };
  return [
    h('button', { class: 'link', title: name, onclick }, name),
    typeLabel(entry.type),
    entry.knowsTTL && (entry.ttl < 0 ? '–' : duration(entry.ttl / 1000)),
    sizeOf(entry),
  ];
}

function drawList() {
  const { searching, problem, noScan } = found;
  const complete = found.cursor === '0';
  const entries = [...found.keys.values()].sort(
    (a, b) => b.isExact - a.isExact || collator.compare(a.name, b.name),
  );
  let empty = complete ? 'No keys match.' : 'No matches yet. Click More to continue searching.';
  let status = pluralize(entries.length, 'key') + (complete ? '' : ' so far');
  if (searching || problem || noScan) empty = '';
  if (noScan) status = `Only exact names can be found: ${noScan}`;
  if (searching) status = 'Searching…';
  const mayDelete = !searching && entries.length > 1 && entries.some((entry) => entry.deletable);
  patchChildren(
    list,
    table(['key', 'type', '#expires in', '#size'], entries.map(keyRow), {
      empty,
      keys: entries.map((entry) => entry.key),
    }),
    h(
      'div',
      { class: 'foot' },
      h('p', { class: problem ? 'bad' : 'none', role: 'status' }, problem ?? status),
      h(
        'span',
        { class: 'buttons' },
        state.live.rights.write &&
          h('button', { onclick: () => createKey(view.database, openNewKey) }, 'New key…'),
        mayDelete &&
          h('button', { class: 'danger', onclick: () => removeAll(entries) }, 'Delete these…'),
        !complete && !searching && h('button', { onclick: loadMore }, 'More'),
      ),
    ),
  );
}

const openNewKey = (key) => go({ ...view, key, filter: '' }, { refresh: true });

function removeAll(listed) {
  const deletable = listed.filter((entry) => entry.deletable);
  const forbidden = listed.length - deletable.length;
  const editor = new Editor(view.database);
  confirmAction(
    {
      question: `Delete ${pluralize(deletable.length, 'key')}?`,
      button: 'Delete',
      danger: true,
      text:
        `The listed keys will be deleted from database ${view.database} on all nodes.` +
        (found.cursor === '0' ? '' : ' Keys that are not listed yet will be kept.') +
        (forbidden ? ` You may not delete ${forbidden} of them, and those will be kept.` : ''),
    },
    async () => {
      const outcomes = [];
      for (const batch of batchesOf(deletable)) {
        const edits = batch.map(({ key, type }) => ({ action: 'delete', key, type }));
        outcomes.push(...(await editor.applyAll(edits)));
        if (outcomes.some(({ status }) => status === 'unknown')) break;
      }
      reportDeletion(outcomes, deletable.length);
      go({ ...view, key: undefined }, { replace: true, refresh: true });
    },
  );
}

function batchesOf(entries) {
  const batches = [];
  let size = Infinity;
  for (const entry of entries) {
    size += entry.key.length;
    if (size > maxBatchBytes || batches.at(-1).length === maxBatchKeys) {
      batches.push([]);
      size = entry.key.length;
    }
    batches.at(-1).push(entry);
  }
  return batches;
}

function reportDeletion(outcomes, total) {
  const countOf = (status) => outcomes.filter((outcome) => outcome.status === status).length;
  const deleted = countOf('done');
  const unknown = countOf('unknown');
  const failure = outcomes.find(({ status }) => status !== 'done');
  const counts = [
    `${pluralize(deleted, 'key')} deleted`,
    unknown && `${unknown} may or may not have been deleted`,
    deleted + unknown < total && `${total - deleted - unknown} not deleted`,
  ];
  const reason = failure ? `: ${failure.reason}` : '';
  notify(`${counts.filter(Boolean).join(', ')}${reason}.`, Boolean(failure));
}

function showKey() {
  const { database, key, search } = view;
  if (key === undefined) {
    // A search cannot find a deleted key, so offer the history of the exact name that was typed.
    const history = search !== '' && historyOf(database, parseName(search));
    setChildren(value, h('p', { class: 'none' }, 'Select a key to see its value.'), history);
    return;
  }
  const shown = new Value(view, {
    onLoad(metadata) {
      if (database !== view.database || !found.keys.has(key)) return;
      if (metadata) Object.assign(found.keys.get(key), metadata);
      else found.keys.delete(key);
      drawList();
    },
    onRename: openNewKey,
    onFilter(filter) {
      view = { ...view, filter };
      saveAddress();
    },
  });
  setChildren(value, shown.root, historyOf(database, key));
  shown.load();
}
