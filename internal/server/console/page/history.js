// The history of a key. The node has to search its change log for it, so the page only asks on request.
import { h, put, table } from './dom.js';
import { bytes } from './format.js';
import { readable } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';

let running; // the AbortController of the latest search
addEventListener('hashchange', () => running?.abort());

// historyOf returns a section that shows the history of a key, which need not exist. It cancels the search of the previous section.
export function historyOf(database, key) {
  running?.abort();
  const root = h('section', { class: 'history' });
  const button = (text, onclick) => h('button', { onclick }, text);
  const note = text => h('p', { class: 'none', role: 'status' }, text);
  const draw = (action, ...body) => put(root, h('div', { class: 'foot' }, h('h2', {}, `History of ${readable(key)}`), action), body);
  async function load() {
    const search = running = new AbortController();
    draw(button('Cancel', () => search.abort()), note('searching the change log…'));
    try {
      const { changes, notes } = await post('/console/history', { database, key: btoa(key) }, search.signal);
      const rows = (changes ?? []).toReversed().map(c => [new Date(c.time_ms).toISOString(), describe(c, database)]);
      draw(button('Refresh', load), notes.map(note), table(['time, newest first', 'change'], rows, { empty: 'No changes.' }));
    } catch (error) {
      draw(button('Show history', load), !search.signal.aborted && h('p', { class: 'bad' }, error.message));
    }
  }
  if (state.live.rights.administrator) draw(button('Show history', load));
  else draw(null, note('Only administrators can see it.'));
  return root;
}

function word(arg) {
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
  return [h('code', {}, args.map(word).join(' '), omitted > 0 && '…'), ' ', h('small', {}, remarks.filter(Boolean).join(', '))];
}
