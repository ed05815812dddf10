// The web worker that runs the simulator, using a new instance for each run. The worker
// decompresses the WebAssembly itself, so that any static web server can host the site.

import { execute } from './wasi.js';

async function load() {
  const response = await fetch('lab.wasm.gz');
  if (!response.ok) throw Error(`lab.wasm.gz: ${response.status}`);
  const total = Number(response.headers.get('content-length'));
  let loaded = 0;
  let reported = 0;
  const counter = new TransformStream({
    transform(chunk, out) {
      loaded += chunk.length;
      if (loaded - reported > 50_000 || loaded === total) {
        postMessage({ progress: { loaded: (reported = loaded), total } });
      }
      out.enqueue(chunk);
    },
  });
  const code = new Response(
    response.body.pipeThrough(counter).pipeThrough(new DecompressionStream('gzip')),
    { headers: { 'content-type': 'application/wasm' } },
  );
  return WebAssembly.compileStreaming(code);
}

const simulator = load();
simulator.then(
  () => postMessage({ ready: true }),
  () => postMessage({ failed: true }),
);

self.onmessage = async ({ data: { id, order } }) => {
  try {
    const module = await simulator;
    const startTime = performance.now();
    const { ok, output, errors } = await execute(module, order);
    postMessage(
      ok
        ? { id, story: JSON.parse(output), took: performance.now() - startTime }
        : { id, error: errors.split('\n')[0] },
    );
  } catch (error) {
    postMessage({ id, error: `The simulator failed to start in this browser: ${error.message}` });
  }
};
