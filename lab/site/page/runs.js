// The simulator runs in a worker, so that the page stays smooth. The same order brings the same story: each is simulated once.
// It loads after the page, so that it does not delay the question.
import { report } from './loading.js';

const waiting = new Map(), stories = new Map();
let worker, count = 0;

// Figures, for tests.
export const figures = window.lab = { runs: [] };

function answered({ data }) {
  if (data.ready) figures.ready = Math.round(performance.now());
  if (data.progress || data.ready || data.failed) report(data.progress);
  const w = waiting.get(data.id);
  if (!w) return;
  waiting.delete(data.id);
  if (data.error) return w.reject(Error(data.error));
  figures.runs.push(Math.round(data.took));
  w.resolve(data.story);
}

// load begins the download of the simulator, once.
export function load() {
  if (worker) return;
  worker = new Worker('worker.js', { type: 'module' });
  worker.onmessage = answered;
  report({});
}

export function run(order) {
  const text = JSON.stringify(order);
  load();
  if (!stories.has(text)) {
    stories.set(text, new Promise((resolve, reject) => {
      waiting.set(++count, { resolve, reject });
      worker.postMessage({ id: count, order: text });
    }));
  }
  return stories.get(text);
}

// A link holds its order, packed, behind the #: no server sees it.
const through = async (bytes, stream) => new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());

export async function pack(order) {
  const bytes = await through(new TextEncoder().encode(JSON.stringify(order)), new CompressionStream('deflate-raw'));
  return btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

export async function unpack(text) {
  const bytes = Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), c => c.charCodeAt(0));
  return JSON.parse(new TextDecoder().decode(await through(bytes, new DecompressionStream('deflate-raw'))));
}
