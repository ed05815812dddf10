// The progress of the simulator's download. It shows in the header, and wherever a reader waits for a run.
let state; // undefined: nothing is loading

const megabytes = bytes => (bytes / 1e6).toFixed(1);

function content() {
  if (!state) return '';
  const { loaded, total } = state;
  const text = loaded === undefined ? 'Waiting for the simulator' : loaded === total ? 'Starting the simulator'
    : `Loading the simulator: ${megabytes(loaded)}${total ? ` of ${megabytes(total)}` : ''} MB`;
  return `<span>${text}</span><progress aria-label="Download of the simulator" ${total ? `value="${loaded}" max="${total}"` : ''}></progress>`;
}

// bar is the HTML of a progress bar that keeps itself up to date.
export const bar = () => `<span class="loading">${content()}</span>`;

// report sets the bytes that have come, and those of the whole file if the server names them.
export function report(now) {
  state = now;
  for (const e of document.querySelectorAll('.loading')) e.innerHTML = content();
}
