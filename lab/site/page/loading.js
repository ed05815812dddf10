// Downloads the site's data files. It also shows the progress of the simulator download, both in the
// header and wherever the user is waiting for a run.

import { escape } from './text.js';

// Returns an error for a failure that may not happen again. The page offers a button to retry.
export const retryable = (message) => Object.assign(Error(message), { retryable: true });

// Returns the HTML for an error. main.js handles the button.
export const errorMessage = (error) => `<span class="error">${escape(error.message)}</span>
  ${error.retryable ? '<button type="button" data-retry>Try again</button>' : ''}`;

// Returns the content of a JSON file.
export async function download(name) {
  try {
    const response = await fetch(name, { signal: AbortSignal.timeout(30_000) });
    if (!response.ok) throw Error(`status ${response.status}`);
    return await response.json();
  } catch (error) {
    throw retryable(`The file ${name} could not be downloaded (${error.message}).`);
  }
}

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
