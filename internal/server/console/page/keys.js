// The Keys page, which finds keys by pattern and type. A URL of the form #/keys/DATABASE/PATTERN
// starts a search.

import { confirmAction, notify } from './dialog.js';
import { databaseField, h, setChildren, table } from './dom.js';
import { pluralize, duration } from './format.js';
import { historyOf } from './history.js';
import { patternOf, pipeline, toBytes } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';
import { sizeOf, Value } from './value.js';

// The maximum number of requests for one search. Each request takes up to 0.3 seconds.
const maxRequests = 30;
let keys = [];
let cursor = '0';
let latestSearchId = 0;
let query;
const pattern = h('input', {
  type: 'search',
  placeholder: 'Prefix or user:*:cart',
  'aria-label': 'Key prefix or pattern',
  autocomplete: 'off',
  autocapitalize: 'off',
  spellcheck: 'false',
});

const type = h('select', { 'aria-label': 'Type', onchange: () => search() });
const database = databaseField(() => search());
const list = h('div', { class: 'card list' });
const value = h('div', { class: 'card value' });
const status = h('p', { class: 'none', role: 'status' });

export function open(page, [db, wanted]) {
  const first = !page.firstChild;
  if (first) {
    setChildren(
      type,
      h('option', { value: '' }, 'all types'),
      state.live.types.map((t) => h('option', { value: t.name }, t.name)),
    );
    setChildren(
      page,
      h(
        'div',
        { class: 'bar' },
        h('h1', {}, 'Keys'),
        h(
          'form',
          {
            class: 'search',
            role: 'search',
            onsubmit: (e) => {
              e.preventDefault();
              search();
            },
          },
          pattern,
          type,
          h('label', {}, 'database ', database),
          h('button', { class: 'main' }, 'Search'),
        ),
      ),
      h('div', { class: 'browser' }, list, value),
    );
  }
  if (wanted !== undefined) {
    database.value = db;
    pattern.value = wanted;
    type.value = '';
  }
  if (first || wanted !== undefined) {
    search().then(() => {
      if (wanted !== undefined && keys.length === 1) showKey(keys[0]);
    });
  }
  pattern.focus();
}

function search() {
  query = { database: +database.value, pattern: patternOf(pattern.value), type: type.value };
  keys = [];
  cursor = '';
  // A search cannot find a deleted key, so offer the history of the exact name that was typed.
  const history =
    pattern.value !== '' &&
    state.live.rights.read &&
    historyOf(query.database, toBytes(pattern.value));
  setChildren(value, h('p', { class: 'none' }, 'Select a key to see its value.'), history);
  return loadMore();
}

// Loads about 100 more keys. In a large database with few matches, this takes several requests.
async function loadMore() {
  const searchId = ++latestSearchId;
  const wanted = keys.length + 100;
  const seen = new Set(keys.map((entry) => entry.key));
  if (!state.live.rights.read) {
    setChildren(
      list,
      h('p', { class: 'none' }, 'The "console" setting limits this console to statistics.'),
    );
    return;
  }
  try {
    for (let step = 0; cursor !== '0' && keys.length < wanted && step < maxRequests; step++) {
      draw('Searching…');
      const found = await post('/console/keys', { ...query, cursor });
      // Discard the reply if a newer search has started.
      if (searchId !== latestSearchId) return;
      cursor = found.cursor;
      for (const entry of found.keys) {
        if (!seen.has(entry.key)) {
          seen.add(entry.key);
          keys.push(entry);
        }
      }
    }
    draw();
  } catch (error) {
    draw(error.message);
  }
}

const truncate = (name) => (name.length > 200 ? `${name.slice(0, 200)}…` : name);

function draw(note) {
  status.textContent = note ?? pluralize(keys.length, 'key') + (cursor === '0' ? '' : ' so far');
  const rows = keys
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
    .map((entry) => [
      h(
        'button',
        { class: 'link', title: truncate(entry.name), onclick: () => showKey(entry) },
        truncate(entry.name),
      ),
      entry.type,
      entry.ttl < 0 ? '–' : duration(entry.ttl / 1000),
      sizeOf(entry),
    ]);
  const scrolled = list.querySelector('.wide')?.scrollTop ?? 0;
  setChildren(
    list,
    table(['key', 'type', '#expires in', '#size'], rows, {
      empty: note
        ? ''
        : cursor === '0'
          ? 'No keys match.'
          : 'No matches yet. Click More to continue searching.',
    }),
    h(
      'div',
      { class: 'foot' },
      status,
      h(
        'span',
        { class: 'buttons' },
        !note &&
          keys.length > 1 &&
          state.live.rights.write &&
          h('button', { class: 'danger', onclick: removeAll }, 'Delete these…'),
        cursor !== '0' && note !== 'Searching…' && h('button', { onclick: loadMore }, 'More'),
      ),
    ),
  );
  list.querySelector('.wide').scrollTop = scrolled;
}

function removeAll() {
  const listed = [...keys];
  const db = query.database;
  confirmAction(
    {
      question: `Delete ${pluralize(listed.length, 'key')}?`,
      button: 'Delete',
      danger: true,
      text:
        `The listed keys that match ${query.pattern} will be deleted from database ${db} ` +
        `on all nodes.${cursor === '0' ? '' : ' Keys that are not listed yet will be kept.'}`,
    },
    async () => {
      for (let i = 0; i < listed.length; i += 200) {
        await pipeline(
          db,
          listed.slice(i, i + 200).map((entry) => ['UNLINK', atob(entry.key)]),
        );
      }
      notify(`${pluralize(listed.length, 'key')} deleted.`);
      search();
    },
  );
}

async function showKey(entry) {
  // Use a new element for each key, so that a late reply for a previous key is never displayed.
  const root = h('div');
  setChildren(value, root, historyOf(query.database, atob(entry.key)));
  await new Value(root, query.database, atob(entry.key), (metadata) => {
    if (metadata) Object.assign(entry, metadata);
    else keys = keys.filter((other) => other !== entry);
    draw();
  }).load();
  if (innerWidth < 900) value.scrollIntoView();
}
