// Shows the change history of a key. The node must search its change log to produce the history, so
// the page loads it only when the user clicks the button.

import { h, setChildren, table } from './dom.js';
import { bytes } from './format.js';
import { formatName, readable } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';

// The AbortController for the most recent search.
let activeSearch;
addEventListener('hashchange', () => activeSearch?.abort());

// Returns a section that shows the history of a key. The key does not have to exist. Any search
// started by the previous section is canceled.
export function historyOf(database, key) {
  activeSearch?.abort();
  const root = h('section', { class: 'history' });
  const button = (text, onclick) => h('button', { onclick }, text);
  const note = (text) => h('p', { class: 'none', role: 'status' }, text);
  const draw = (action, ...body) =>
    setChildren(
      root,
      h('div', { class: 'foot' }, h('h2', {}, `History of ${formatName(key)}`), action),
      body,
    );
  async function load() {
    const search = (activeSearch = new AbortController());
    draw(
      button('Cancel', () => search.abort()),
      note('Searching the change log…'),
    );
    try {
      const { changes, notes } = await post(
        '/console/history',
        { database, key: btoa(key) },
        search.signal,
      );
      const rows = (changes ?? [])
        .toReversed()
        .map((change) => [new Date(change.time_ms).toISOString(), describe(change, database)]);
      draw(
        button('Refresh', load),
        notes.map(note),
        table(['time (newest first)', 'change'], rows, { empty: 'No changes.' }),
      );
    } catch (error) {
      draw(
        button('Show history', load),
        !search.signal.aborted && h('p', { class: 'bad' }, error.message),
      );
    }
  }
  if (state.live.rights.history) draw(button('Show history', load));
  else draw(null, note('The history requires permission to run SYNC and to read all keys.'));
  return root;
}

function formatArgument(arg) {
  const text = readable(atob(arg));
  return /^$|^(?!").*\s/.test(text) ? JSON.stringify(text) : text;
}

function describe({ args, db, event, omitted_bytes: omitted }, database) {
  const remarks = [
    omitted > 0 && `${bytes(omitted)} more`,
    db >= 0 && db !== database && `in database ${db}`,
    event && `event ${event.id}: ${event.command}`,
    event?.user && `by ${event.user} from ${event.client}`,
  ];
  const words = args.map(formatArgument);
  // The third argument of RESTORE is binary.
  if (words[0] === 'RESTORE' && words.length > 3) words[3] = '<serialized value>';
  return [
    h('code', {}, words.join(' '), omitted > 0 && '…'),
    ' ',
    h('small', {}, remarks.filter(Boolean).join(', ')),
  ];
}
