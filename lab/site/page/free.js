// The free play page, where users design their own experiment. It also replays runs from shared
// links. Submitting the form only puts its order in the address, and the address starts the run.

import * as address from './address.js';
import * as form from './form.js';
import * as problems from './problems.js';
import * as stage from './stage.js';
import { $, setHTML } from './dom.js';
import { checker } from './experiment.js';
import { errorMessage, progressBar } from './loading.js';
import { loadSimulator } from './runs.js';
import { escape } from './text.js';

const exampleOrder = {
  seed: 7,
  nodes: 3,
  script: 'Ana 20 put note milk\nAna 500 put note bread\nBen 800 get note local @2\n',
  scenario: { faults: [{ at: 300, for: 900, what: 'isolate', node: '2' }] },
};

// The order in the address.
let order;

const formShows = (other) => JSON.stringify(form.read()) === JSON.stringify(other);

// Returns the order at a path. It checks only the structure that the form relies on.
async function orderAt(path) {
  if (path === 'free') return exampleOrder;
  const found = await address.orderIn(path).catch(() => {});
  const faults = found?.scenario?.faults ?? [];
  const hasRun = typeof (found?.flags ?? found?.script) === 'string';
  if (!hasRun || !Array.isArray(faults) || faults.includes(null)) {
    throw Error(
      'This link does not contain a run. It may be incomplete, or from an older version.',
    );
  }
  return found;
}

// Shows the example, or starts the run that is encoded in the path.
export async function open(path, signal) {
  const found = await orderAt(path);
  signal.throwIfAborted();
  order = found;
  document.title = 'Free play · VegaDB laboratory';
  // After the user's own Run, the form stays in place, with its focus, caret and undo history.
  const edited = address.draft() ?? order;
  if (!$('free') || !formShows(edited)) render(edited);
  problems.clear();
  $('verdict').replaceChildren();
  $('status').replaceChildren();
  $('run').removeAttribute('data-plays');
  clearStage(
    'flags' in order
      ? 'This is a simulated cluster from the test suite. The seed determines its clients and faults.'
      : 'Enter the clients’ operations. **Click a node to inject a fault** at any point in a run.',
  );
  loadSimulator();
  if (path !== 'free') play(signal);
}

// Shows the order's nodes without any events.
function clearStage(caption) {
  const nodes = form.drawnNodes(order.nodes);
  if ('flags' in order || nodes < 1) return stage.clear(undefined, caption);
  const state = (_, i) => ({ n: i + 1, role: i ? 'follower' : 'leader', term: 0, value: '' });
  const states = Array.from({ length: nodes }, state);
  const events = { arrows: [], marks: [], spans: [], steps: [] };
  stage.clear({ people: [], nodes, leader: 1, states, ...events }, caption, form.addFault);
}

function render(edited) {
  const isSeed = 'flags' in edited;
  setHTML($('notes'), ''); // discards the user's edits even if the HTML is the same as before
  setHTML(
    $('notes'),
    `<p class="eyebrow">Free play</p>
    <h1>${isSeed ? 'A seed from the test suite' : 'Your own experiment'}</h1>
    <form id="free" novalidate autocomplete="off">${form.fields(edited)}
      <p id="actions" class="row"><button id="run" class="run">Run</button>
        <button type="button" id="copy">Copy link</button></p>
      <p id="status" role="status"></p></form>
    <div id="verdict" aria-live="polite"></div>
    ${isSeed ? '' : form.scriptHelp}`,
  );
  form.attach(edited);
  $('free').oninput = () => {
    $('run').removeAttribute('data-plays');
    address.saveDraft(form.read());
  };
  $('free').onsubmit = async (event) => {
    event.preventDefault();
    if (isReadable()) address.go(await address.pathOf(form.read()), { all: stage.showsAll() });
  };
  $('copy').onclick = () => isReadable() && copyLink();
}

// Reports whether the form can be turned into an order, and shows the problems if it cannot.
function isReadable() {
  const found = problems.unreadableNumbers();
  if (found.length) problems.show(found);
  return !found.length;
}

function setStatus(html) {
  $('status').innerHTML = html;
  $('status').scrollIntoView({ block: 'nearest' });
}

// Copies the link to what the form describes. If that is the run on the stage, the link includes
// the step.
async function copyLink() {
  const isCurrent = formShows(order) && address.current().path !== 'free';
  const fragment = isCurrent ? location.hash : address.format(await address.pathOf(form.read()));
  const url = new URL(fragment, location.href).href;
  try {
    await navigator.clipboard.writeText(url);
    setStatus('Copied the link.');
  } catch {
    // The browser has denied access, or has no clipboard because the page uses plain HTTP.
    setStatus(`<label>This browser does not let the page copy the link. Copy it from here:
      <input id="link" readonly value="${escape(url)}"></label>`);
    $('link').focus();
    $('link').select();
  }
}

async function play(signal) {
  // On a phone, the stage and its progress message are below the fold.
  if (stage.isSmallScreen()) $('status').innerHTML = `Simulating…${progressBar()}`;
  const firstStep = ({ steps }) => ('flags' in order ? Math.max(0, steps.length - 12) : 0);
  try {
    await stage.show({ order, firstStep, onEnd: showVerdict }, signal);
    stage.keepInView(() => $('status').replaceChildren());
    $('run').toggleAttribute('data-plays', formShows(order));
  } catch (error) {
    if (signal.aborted) return;
    $('status').replaceChildren();
    if (error.problems) {
      clearStage('This run cannot start. The form shows what needs to be corrected.');
      // The user may have resumed typing while the simulator was loading.
      problems.show(error.problems, formShows(order));
    } else {
      clearStage('This run could not be simulated.');
      setStatus(errorMessage(error));
    }
  }
}

function showVerdict(story) {
  const { legal } = story.verdict;
  stage.keepInView(() => {
    $('verdict').className = legal ? 'good' : 'bad';
    $('verdict').innerHTML =
      `<h2>${legal ? 'All guarantees held.' : 'A guarantee was violated.'}</h2>
      ${checker(story)}
      <p class="judge">This run had ${story.events.toLocaleString('en')} events, and its link
        always replays the same events. Run hash: <code>${escape(story.hash)}</code></p>`;
  });
  // Do not scroll away from a field that the user is editing.
  const isEditing = document.activeElement.matches('#free :is(input, select, textarea)');
  if (!stage.isSmallScreen() && !isEditing) $('verdict').scrollIntoView({ block: 'nearest' });
}
