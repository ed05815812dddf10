// Runs simulations in a web worker, so that the page stays responsive. A simulation turns an order
// (its input) into a story (a record of what happened). It is deterministic, so stories are cached.
//
// The simulator is downloaded after the page has loaded, so that it does not delay the question.

import { reportProgress } from './loading.js';

const pending = new Map();
const stories = new Map();
let worker;
let lastId = 0;

// Timings and results, exposed as window.lab for the browser tests.
export const testState = (window.lab = { runs: [] });

function onWorkerMessage({ data }) {
  if (data.ready) testState.ready = Math.round(performance.now());
  if (data.progress || data.ready || data.failed) reportProgress(data.progress);
  const request = pending.get(data.id);
  if (!request) return;
  pending.delete(data.id);
  if (data.error) return request.reject(Error(data.error));
  testState.runs.push(Math.round(data.took));
  request.resolve(data.story);
}

// Starts downloading the simulator. Later calls do nothing.
export function loadSimulator() {
  if (worker) return;
  worker = new Worker('worker.js', { type: 'module' });
  worker.onmessage = onWorkerMessage;
  reportProgress({});
}

export function run(order) {
  const text = JSON.stringify(order);
  loadSimulator();
  if (!stories.has(text)) {
    stories.set(
      text,
      new Promise((resolve, reject) => {
        pending.set(++lastId, { resolve, reject });
        worker.postMessage({ id: lastId, order: text });
      }),
    );
  }
  return stories.get(text);
}

// A shared link contains its order, compressed and base64url-encoded, in the URL fragment. Browsers
// do not send the fragment to the server.
const transform = async (bytes, stream) =>
  new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());

export async function pack(order) {
  const bytes = await transform(
    new TextEncoder().encode(JSON.stringify(order)),
    new CompressionStream('deflate-raw'),
  );
  return btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
}

export async function unpack(text) {
  const bytes = Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) =>
    c.charCodeAt(0),
  );
  return JSON.parse(
    new TextDecoder().decode(await transform(bytes, new DecompressionStream('deflate-raw'))),
  );
}
