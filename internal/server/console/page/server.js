// HTTP requests to the node that served this page.

async function request(path, options) {
  let response;
  try {
    // Resolve the path against the origin, because the page's URL may contain a password and fetch
    // rejects such URLs.
    response = await fetch(new URL(path, location.origin), {
      signal: AbortSignal.timeout(60000),
      ...options,
    });
  } catch {
    throw new Error('the node is not responding');
  }
  if (!response.ok) {
    throw Object.assign(new Error((await response.text()).trim() || `HTTP ${response.status}`), {
      code: response.status,
    });
  }
  return response;
}

const postOptions = (body, signal) => ({
  ...(signal && { signal }),
  method: 'POST',
  headers: { 'Content-Type': 'application/json' },
  body: JSON.stringify(body),
});

export const get = async (path) => (await request(path)).json();
export const post = async (path, body, signal) =>
  (await request(path, postOptions(body, signal))).json();

// Sends a POST request whose response contains one JSON value per line. Yields the values as they
// arrive, until the response ends or the signal aborts it.
export async function* streamLines(path, body, signal) {
  const reader = (await request(path, postOptions(body, signal))).body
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
    if (!document.hidden) await work();
    busy = false;
    if (!stopped) timer = setTimeout(tick, ms);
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
