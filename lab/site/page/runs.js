// Runs simulations in a web worker, so that the page stays responsive. A simulation turns an order
// (its input) into a story (a record of what happened). It is deterministic, so stories are cached.
// Failures are not cached, and the next run repeats a download that has failed.

import { reportProgress, retryable } from './loading.js';

// A download fails if it stalls for this long. There is no limit before its first byte, because
// lab/serve does not respond until it has built the simulator.
const stallLimitMs = 30_000;
// A seed from the test suite can need minutes on a slow computer, so this limit is generous.
const runLimitMinutes = 10;
// A run that the user has left may take this much longer, and then makes way for the next one.
const abandonedLimitMs = 2000;

const stories = new Map();
// The promise of the compiled simulator, unless its download has not started or has failed.
let loading;
let loaded = false;
let worker;
// Runs execute one at a time. This promise resolves when the last one has ended.
let queue = Promise.resolve();

// What the stage has shown, exposed as window.lab for the browser tests and the lesson generator.
export const testState = (window.lab = {});

export const isLoaded = () => loaded;

// The page decompresses the simulator itself, so that any static web server can host the site.
async function downloadSimulator() {
  const request = new AbortController();
  const response = await fetch('lab.wasm.gz', { signal: request.signal });
  if (!response.ok) throw Error(`status ${response.status}`);
  const progress = { loaded: 0, total: Number(response.headers.get('content-length')) };
  const watch = () => setTimeout(() => request.abort(Error('the download stalled')), stallLimitMs);
  let watchdog = watch();
  const counter = new TransformStream({
    transform(chunk, out) {
      clearTimeout(watchdog);
      watchdog = watch();
      progress.loaded += chunk.length;
      reportProgress(progress);
      out.enqueue(chunk);
    },
    flush: () => clearTimeout(watchdog),
  });
  const code = response.body.pipeThrough(counter).pipeThrough(new DecompressionStream('gzip'));
  return WebAssembly.compileStreaming(
    new Response(code, { headers: { 'content-type': 'application/wasm' } }),
  );
}

// Starts downloading the simulator, unless that has already happened, and returns its promise.
export function loadSimulator() {
  if (loading) return loading;
  reportProgress({});
  loading = downloadSimulator().finally(() => reportProgress());
  loading.then(
    () => (loaded = true),
    () => (loading = undefined),
  );
  return loading;
}

// Executes an order in the worker, and returns the worker's reply. A worker that fails or takes too
// long is terminated, and the next run starts a new one.
async function execute(simulator, order, signal) {
  const timers = [];
  let onAbort;
  try {
    return await new Promise((resolve, reject) => {
      const tooLong = Error(`The run was stopped after ${runLimitMinutes} minutes.`);
      timers.push(setTimeout(reject, runLimitMinutes * 60_000, tooLong));
      onAbort = () => timers.push(setTimeout(reject, abandonedLimitMs, signal.reason));
      signal.addEventListener('abort', onAbort);
      worker ??= new Worker('worker.js', { type: 'module' });
      worker.onmessage = ({ data }) => resolve(data);
      worker.onerror = () => reject(retryable('The simulator could not be started.'));
      worker.postMessage({ simulator, order });
    });
  } catch (error) {
    worker?.terminate();
    worker = undefined;
    throw error;
  } finally {
    for (const timer of timers) clearTimeout(timer);
    signal.removeEventListener('abort', onAbort);
  }
}

// Returns the story of an order if it has already been simulated.
export const finishedRun = (order) => stories.get(JSON.stringify(order));

// Returns the story of an order. If the simulator rejects the order, the error has a problems
// property, which lists the mistakes as { field, line, text }.
export async function run(order, signal) {
  signal.throwIfAborted();
  const text = JSON.stringify(order);
  const simulator = await loadSimulator().catch((error) => {
    throw retryable(`The simulator could not be loaded (${error.message}).`);
  });
  const result = queue.then(async () => {
    signal.throwIfAborted();
    if (stories.has(text)) return stories.get(text);
    const { story, problems, crash } = await execute(simulator, text, signal);
    if (problems) throw Object.assign(Error(problems[0].text), { problems });
    if (!story) throw Error(`The simulator failed: ${crash}`);
    stories.set(text, story);
    return story;
  });
  queue = result.catch(() => {});
  return result;
}
