// Shows the progress of the simulator download, both in the header and wherever the user is waiting
// for a run.
// The current download progress, or undefined if nothing is loading.
let state;

const megabytes = (bytes) => (bytes / 1e6).toFixed(1);

function content() {
  if (!state) return '';
  const { loaded, total } = state;
  const text =
    loaded === undefined
      ? 'Waiting for the simulator'
      : loaded === total
        ? 'Starting the simulator'
        : `Loading the simulator: ${megabytes(loaded)}${total ? ` of ${megabytes(total)}` : ''} MB`;
  const range = total ? `value="${loaded}" max="${total}"` : '';
  return `<span>${text}</span><progress aria-label="Simulator download" ${range}></progress>`;
}

// Returns the HTML for a progress bar, which reportProgress keeps up to date.
export const progressBar = () => `<span class="loading">${content()}</span>`;

// Updates all progress bars. progress.loaded is the number of bytes received, and progress.total is
// the file size if the server sent it. Passing undefined clears the bars.
export function reportProgress(progress) {
  state = progress;
  for (const element of document.querySelectorAll('.loading')) element.innerHTML = content();
}
