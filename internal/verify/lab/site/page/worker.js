// Runs the simulator, a new instance for each run. The WebAssembly is unpacked here, so that any web server can host it.
import { execute } from './wasi.js';

async function load() {
  const answer = await fetch('lab.wasm.gz');
  if (!answer.ok) throw Error(`lab.wasm.gz: ${answer.status}`);
  const code = new Response(answer.body.pipeThrough(new DecompressionStream('gzip')), { headers: { 'content-type': 'application/wasm' } });
  const module = await WebAssembly.compileStreaming(code);
  postMessage({ ready: true });
  return module;
}
const simulator = load();

onmessage = async ({ data: { id, order } }) => {
  try {
    const module = await simulator, began = performance.now();
    const { ok, output, errors } = await execute(module, order);
    postMessage(ok ? { id, story: JSON.parse(output), took: performance.now() - began } : { id, error: errors.split('\n')[0] });
  } catch (error) {
    postMessage({ id, error: `The simulator does not start in this browser: ${error.message}` });
  }
};
