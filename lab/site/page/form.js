// The form of free play, which edits an order (the simulator's input). The page does not parse the
// script or check the settings. It sends them as they were entered, and the simulator does both.

import * as faults from './faults.js';
import * as problems from './problems.js';
import { $, setHTML } from './dom.js';
import { escape, options } from './text.js';

const bugs = {
  '': 'none',
  'local-read': 'the leader serves reads without a quorum check',
  'repeat-as-new': 'a client retries with a new request ID',
  'no-pre-vote': 'elections start without a pre-vote',
  'no-holds': 'a slow node keeps leading',
  'no-checksum': 'checksums are not verified',
  'early-ack': 'nodes acknowledge writes before fsync',
  'skipped-fsync': 'fsync is never called',
  'long-lease': 'the leader trusts its lease for too long',
};
const fsyncModes = { always: 'always', everysec: 'everysec', never: 'never' };
const retryModes = { '': 'retries the write', no: 'gives up and reports “unknown”' };

// A link may claim any number of nodes. The page draws at most this many.
const maxDrawnNodes = 7;
export const drawnNodes = (count) => Math.min(Number(count) || 0, maxDrawnNodes);

// The order that the form was filled from, and the values that its fields had then.
let original;
let originalValues;
let faultList;

export const scriptHelp = `<details id="help"><summary>Script syntax</summary>
  <p>Write one operation per line. <code>Ana 20 put note milk</code> gives the client, the time in
    milliseconds, the operation and its arguments. The operations are
    <code>get put incr delete swap lock</code>. <code>swap</code> changes a value only if nobody
    has changed it since that client last saw it. With the accounts from experiment 13, you can
    also use <code>transfer 30</code> and <code>balances</code>.</p>
  <p>By default, <code>get</code> returns the latest value. <code>Ben 400 get note local @2</code>
    reads from any replica and tries node 2 first. The other read levels are <code>lease</code>,
    <code>session</code> and <code>bounded</code>. A bounded read returns data that is at most one
    second old, or at most 200 ms old with <code>age=200</code>.</p>
  <p>Append <code>x50/20</code> to run an operation 50 times at 20 ms intervals. Append
    <code>ttl=300</code> to make a lock expire after 300 ms. A client that does not get its lock
    skips its remaining operations.</p>
  <p>A value may consist of several words. Use double quotes for a key with spaces, or for a word
    that looks like an option, as in <code>put "my key" "@home"</code>. A line that starts with
    <code>#</code> is a comment.</p></details>`;

// Returns the HTML for the fields of an order. Call attach once it is in the document.
export function fields(order) {
  if ('flags' in order) {
    return `<label>Simulator flags<input name="flags" value="${escape(order.flags)}"></label>`;
  }
  const select = (label, name, choices, value) =>
    `<label>${label}<select name="${name}">${options(choices, value)}</select></label>`;
  const spares = order.spares ? ` (+${Number(order.spares)} spare)` : '';
  // HTML ignores a newline directly after <textarea>, which would otherwise be the script's own.
  return `<div class="row">${select(`Nodes${spares}`, 'nodes', { 1: 1, 3: 3, 5: 5 }, order.nodes)}
      ${select('Flush to disk', 'fsync', fsyncModes, order.fsync || 'always')}
      <label>Seed<input name="seed" type="number" min="0" max="${Number.MAX_SAFE_INTEGER}" required
        value="${escape(order.seed ?? 0)}"></label></div>
    <label>Client operations<div id="editor"><div id="lines" aria-hidden="true"></div>
      <textarea name="script" rows="6" wrap="off" spellcheck="false" autocapitalize="off"
        >\n${escape(order.script ?? '')}</textarea></div></label>
    <fieldset><legend>Faults</legend><ul id="faults"></ul><p id="add"></p></fieldset>
    ${select('If there is no reply, the app', 'retry', retryModes, order.scenario?.noRetry && 'no')}
    ${select('Inject a known bug', 'bug', bugs, order.bug)}`;
}

const values = () => Object.fromEntries(new FormData($('free')));

// Starts editing an order whose fields are in the document.
export function attach(order) {
  original = order;
  originalValues = values();
  faultList = structuredClone(order.scenario?.faults ?? []);
  if ('flags' in order) return;
  const { nodes, script } = $('free').elements;
  renderFaults();
  problems.numberLines();
  nodes.oninput = renderFaults;
  script.oninput = () => problems.numberLines();
  $('add').onclick = ({ target }) => {
    if (target.value) addFault(Number(target.value), 0);
  };
}

function renderFaults() {
  const machines = drawnNodes(Number(values().nodes) + (original.spares ?? 0));
  faults.renderList($('faults'), faultList, machines, !!original.spares);
  const button = (_, i) => `<button type="button" id="add-${i + 1}" value="${i + 1}"
    aria-label="Add a fault at node ${i + 1}">${i + 1}</button>`;
  setHTML($('add'), `Add a fault at node ${Array.from({ length: machines }, button).join(' ')}`);
}

// Lets the user pick a fault for a node, and then submits the form.
export function addFault(node, at) {
  faults.openMenu(node, at, (fault) => {
    faultList.push(fault);
    renderFaults();
    $('free').requestSubmit();
  });
}

// Returns the order that the form describes. It differs from the original order only in what the
// user has changed, so an untouched form gives exactly the same run.
export function read() {
  const order = structuredClone(original);
  const now = values();
  const changed = (name) => now[name] !== originalValues[name];
  for (const name of ['flags', 'script', 'fsync', 'bug'].filter(changed)) order[name] = now[name];
  for (const name of ['nodes', 'seed'].filter(changed)) order[name] = Number(now[name]);
  if (changed('retry')) order.scenario = { ...order.scenario, noRetry: now.retry === 'no' };
  const faultsChanged = JSON.stringify(faultList) !== JSON.stringify(order.scenario?.faults ?? []);
  // An experiment's time window and remarks fit only its own events, and its custom captions, such
  // as "Ana writes ten notes", fit only its own script.
  if (faultsChanged || changed('script')) {
    order.scenario = { ...order.scenario, faults: structuredClone(faultList), endMs: undefined };
    for (const name of ['from', 'measure', 'asides']) delete order[name];
  }
  if (changed('script')) delete order.words;
  return order;
}
