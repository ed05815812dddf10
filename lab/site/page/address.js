// Reads and writes the page's address. Its fragment holds everything that selects what the page
// shows, so that reloading, going back and sharing need no other state:
//
//   #/                  the list of experiments
//   #/5                 the question of experiment 5
//   #/5?guess=2         its first run, after the reader has picked the second answer
//   #/5?cell=2,1        the run in row 2 and column 1 of its table
//   #/free              free play, with an example
//   #/s/ORDER           free play, with the run that is encoded in the link
//
// The stage adds these parameters to the address of any run:
//
//   step=3              pause at the third step, instead of playing from the beginning
//   done                the run has been watched to its end, so its verdict is visible
//   all                 show all messages
//   key=note            follow this key, or all keys if the value is empty

// Browsers limit how often a page may change its address: Safari allows 100 changes in 10 seconds.
// Dragging the slider could exceed that, so changes beyond a burst wait for a pause.
const burst = { changes: 50, ms: 10_000, pauseMs: 300 };
let recentChanges = 0;
let delayedChange;
let listener;
// The current history entry, as { fragment, draft }, including any change that is still delayed.
let entry;

// Returns the current address as a path, such as "5" or "s/ORDER", and an object of parameters.
export function current() {
  const [, path, query] = location.hash.match(/^#?\/?([^?]*?)\/?(?:\?(.*))?$/);
  return { path, params: Object.fromEntries(new URLSearchParams(query)) };
}

// Returns the fragment for an address. A parameter that is true has no value, and a parameter that
// is false or undefined is omitted.
export function format(path, params = {}) {
  const encode = (value) => encodeURIComponent(value).replaceAll('%2C', ',');
  const query = Object.entries(params)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => (value === true ? name : `${name}=${encode(value)}`))
    .join('&');
  return `#/${path}${query && '?'}${query}`;
}

// Calls show now, and again whenever the user goes to another address.
export function listen(show) {
  listener = () => {
    clearTimeout(delayedChange);
    entry = { fragment: location.hash, draft: history.state };
    show(current());
  };
  history.scrollRestoration = 'manual';
  addEventListener('popstate', listener);
  listener();
}

// Goes to an address, which becomes a new entry in the browser's history. The previous entry loses
// its draft, so that going back shows the previous run with its own settings.
export function go(path, params) {
  history.replaceState(null, '', entry.fragment);
  history.pushState(null, '', format(path, params));
  listener();
}

// Shows the current address again, without loading the page.
export const retry = () => listener();

// Updates the current address to match what the page already shows.
export const replace = (path, params) => updateEntry({ fragment: format(path, params) });

// A draft is an order that the user has edited but not yet run. It is stored in the history entry,
// so it survives a reload or a visit to another page, but is not part of a link.
export const draft = () => entry.draft;
export const saveDraft = (order) => updateEntry({ draft: order });

function updateEntry(change) {
  entry = { ...entry, ...change };
  const write = () => {
    history.replaceState(entry.draft, '', entry.fragment);
    recentChanges++;
    setTimeout(() => recentChanges--, burst.ms);
  };
  clearTimeout(delayedChange);
  if (recentChanges < burst.changes) write();
  else delayedChange = setTimeout(write, burst.pauseMs);
}

// A link contains its order as compressed JSON in base64url. Browsers do not send the fragment to
// the server. world.Link in the Go code writes the same format.
const transform = async (bytes, stream) =>
  new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());

// Returns the path that opens an order in free play.
export async function pathOf(order) {
  const json = new TextEncoder().encode(JSON.stringify(order));
  const bytes = await transform(json, new CompressionStream('deflate-raw'));
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
  return `s/${base64.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`;
}

// Returns the order in a path that pathOf has returned.
export async function orderIn(path) {
  const base64 = path.slice('s/'.length).replaceAll('-', '+').replaceAll('_', '/');
  const bytes = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
  const json = await transform(bytes, new DecompressionStream('deflate-raw'));
  return JSON.parse(new TextDecoder().decode(json));
}
