// HTTP requests to the node that served this page.

// Polls give up sooner than actions, so that the page does not present old figures as current.
const pollTimeout = 15000;
const actionTimeout = 60000;

let unauthorized = () => {};

// Registers the function to call when the node no longer accepts the page's login.
export function onUnauthorized(callback) {
  unauthorized = callback;
}

// Sends a request with an optional JSON body, and returns the response. If it fails, it throws an
// error whose code is the HTTP status, or is undefined if there was no response.
export async function send(method, path, body, signal) {
  let response;
  try {
    // Resolve the path against the origin, because the page's URL may contain a password and fetch
    // rejects such URLs.
    response = await fetch(new URL(path, location.origin), {
      method,
      // X-Vega-Page makes the node ignore any password that the browser has cached.
      headers: { 'Content-Type': 'application/json', 'X-Vega-Page': '1' },
      body: JSON.stringify(body),
      signal: signal ?? AbortSignal.timeout(method === 'GET' ? pollTimeout : actionTimeout),
    });
  } catch {
    throw new Error('the node is not responding');
  }
  if (response.status === 401) unauthorized();
  if (!response.ok) {
    throw Object.assign(new Error((await response.text()).trim() || `HTTP ${response.status}`), {
      code: response.status,
    });
  }
  return response;
}

export const get = async (path) => (await send('GET', path)).json();
export const post = async (path, body, signal) => (await send('POST', path, body, signal)).json();

// Like post, for a request that changes something. Without a response, its outcome is unknown.
export const postChange = (path, body) =>
  post(path, body).catch((error) => {
    if (error.code) throw error;
    throw new Error(`${error.message}, so the request may or may not have taken effect`);
  });

// Sends a POST request whose response contains one JSON value per line. Yields the values as they
// arrive, until the response ends or the signal aborts it.
export async function* streamLines(path, body, signal) {
  const reader = (await send('POST', path, body, signal)).body
    .pipeThrough(new TextDecoderStream())
    .getReader();
  let rest = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const complete = (rest + part.value).split('\n');
    rest = complete.pop();
    yield* complete.map((line) => JSON.parse(line));
  }
}

// Calls work repeatedly, and returns a function that stops the polling. Each call starts ms
// milliseconds after the previous one finished, so that requests do not pile up on a slow node. No
// calls are made while the page is hidden.
export function poll(ms, work) {
  let timer;
  let stopped = false;
  let busy = false;
  const tick = async () => {
    if (busy) return;
    clearTimeout(timer);
    busy = true;
    try {
      if (!document.hidden) await work();
    } finally {
      busy = false;
      if (!stopped) timer = setTimeout(tick, ms);
    }
  };
  const onVisibilityChange = () => {
    if (!document.hidden && !stopped) tick();
  };
  document.addEventListener('visibilitychange', onVisibilityChange);
  tick();
  return () => {
    stopped = true;
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', onVisibilityChange);
  };
}
