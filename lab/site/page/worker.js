// The web worker that runs the simulator, using a new instance for each run. It receives the
// compiled simulator and an order, and replies with { story }, { problems } or { crash }.

import { execute } from './wasi.js';

self.onmessage = async ({ data: { simulator, order } }) => {
  try {
    const { ok, output, errors } = await execute(simulator, order);
    if (ok) postMessage({ story: JSON.parse(output) });
    else postMessage(output ? JSON.parse(output) : { crash: errors.split('\n')[0] });
  } catch (error) {
    postMessage({ crash: error.message });
  }
};
