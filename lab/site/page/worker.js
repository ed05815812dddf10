// Runs the simulator, a new instance for each run. The WebAssembly is unpacked here, so that any web server can host it.
import { execute } from './wasi.js';

async function load() {
  const answer = await fetch('lab.wasm.gz');
  if (!answer.ok) throw Error(`lab.wasm.gz: ${answer.status}`);
  const total = Number(answer.headers.get('content-length'));
  let loaded = 0, reported = 0;
  const counter = new TransformStream({
    transform(chunk, out) {
      loaded += chunk.length;
      if (loaded - reported > 50_000 || loaded === total) postMessage({ progress: { loaded: reported = loaded, total } });
      out.enqueue(chunk);
    },
  });
  const code = new Response(answer.body.pipeThrough(counter).pipeThrough(new DecompressionStream('gzip')), { headers: { 'content-type': 'application/wasm' } });
  return WebAssembly.compileStreaming(code);
}
const simulator = load();
simulator.then(() => postMessage({ ready: true }), () => postMessage({ failed: true }));

onmessage = async ({ data: { id, order } }) => {
  try {
    const module = await simulator, began = performance.now();
    const { ok, output, errors } = await execute(module, order);
    postMessage(ok ? { id, story: JSON.parse(output), took: performance.now() - began } : { id, error: errors.split('\n')[0] });
  } catch (error) {
    postMessage({ id, error: `The simulator does not start in this browser: ${error.message}` });
  }
};
