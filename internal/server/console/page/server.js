// Requests to the node that has served this page.

async function answer(path, options) {
  let response;
  try {
    // The page's own address may contain a password, which fetch refuses; its origin does not.
    response = await fetch(new URL(path, location.origin), { signal: AbortSignal.timeout(60000), ...options });
  } catch {
    throw new Error('the node does not answer');
  }
  if (!response.ok) throw Object.assign(new Error((await response.text()).trim() || `HTTP ${response.status}`), { code: response.status });
  return response;
}

const posting = (body, signal) => ({ ...signal && { signal }, method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
export const get = async path => (await answer(path)).json();
export const post = async (path, body, signal) => (await answer(path, posting(body, signal))).json();

// lines is post for a reply with one JSON value on each line. It yields the values as they arrive, until the signal aborts it.
export async function* lines(path, body, signal) {
  const reader = (await answer(path, posting(body, signal))).body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const complete = (rest + part.value).split('\n');
    rest = complete.pop();
    yield* complete.map(line => JSON.parse(line));
  }
}

// every repeats work until the page is hidden or stop says so, with a pause after each time, so that a slow node is not asked more.
export function every(ms, work) {
  let timer, stopped = false, busy = false;
  const turn = async () => {
    if (busy) return;
    clearTimeout(timer);
    busy = true;
    if (!document.hidden) await work();
    busy = false;
    if (!stopped) timer = setTimeout(turn, ms);
  };
  const seen = () => { if (!document.hidden && !stopped) turn(); };
  document.addEventListener('visibilitychange', seen);
  turn();
  return () => { stopped = true; clearTimeout(timer); document.removeEventListener('visibilitychange', seen); };
}
