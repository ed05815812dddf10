// The free play page, where users design their own experiment. It also replays runs from shared
// links.

import * as stage from './stage.js';
import * as faults from './faults.js';
import { testState, loadSimulator, pack, unpack } from './runs.js';
import { parse, format } from './script.js';
import { escape, options } from './text.js';
import { checker } from './experiment.js';

const notes = document.getElementById('notes');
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

const exampleOrder = {
  seed: 7,
  nodes: 3,
  people: ['Ana', 'Ben'],
  key: 'note',
  scenario: {
    endMs: 2000,
    clients: [
      [
        { at: 20, do: 'put', key: 'note', value: 'milk' },
        { at: 500, do: 'put', key: 'note', value: 'bread' },
      ],
      [{ at: 800, do: 'get', key: 'note', level: 'local', node: '2' }],
    ],
    faults: [{ at: 300, for: 900, what: 'isolate', node: '2' }],
  },
};

// A run continues for this long after its last operation or fault, which leaves enough time for an
// election.
const settleMs = 2000;

let order;
let story;

// Opens the run that is encoded in a link, or an example if packed is undefined.
export async function open(packed) {
  const visit = stage.visit;
  const initialOrder = packed
    ? await unpack(packed).catch(() => {})
    : structuredClone(exampleOrder);
  if (visit !== stage.visit) return;
  if (!initialOrder?.flags && !initialOrder?.scenario) {
    throw Error('This link is incomplete and does not contain a run.');
  }
  [order, story] = [initialOrder, undefined];
  document.title = 'Free play · VegaDB laboratory';
  if (order.flags) {
    stage.clear(
      undefined,
      'This is a simulated cluster from the test suite. The seed determines its clients and faults.',
    );
  } else {
    stage.clear(
      initialState(),
      'Enter the clients’ operations. **Click a node to inject a fault** at any point in a run.',
      addFault,
    );
  }
  renderForm();
  loadSimulator();
  if (packed) await play();
}

// Returns an empty story with the order's clients and nodes, to display before the first run.
function initialState() {
  const nodes = Math.min(order.nodes, 7);
  const states = Array.from({ length: nodes }, (_, i) => ({
    n: i + 1,
    role: i ? 'follower' : 'leader',
    term: 0,
    value: '',
  }));
  return {
    people: order.people ?? [],
    nodes,
    leader: 1,
    states,
    arrows: [],
    marks: [],
    spans: [],
    steps: [],
  };
}

function addFault(node, at) {
  faults.openMenu(order, node, at, () => {
    faults.renderList(notes.querySelector('#faults'), order);
    notes.querySelector('form').requestSubmit();
  });
}

const scriptHelp = `<details id="help"><summary>Script syntax</summary>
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
    <code>ttl=300</code> to make a lock expire after 300 ms.</p></details>`;

function scenarioFields() {
  const spares = order.spares ? ` (+${Number(order.spares)} spare)` : '';
  const nodeCounts = options({ 1: 1, 3: 3, 5: 5, [order.nodes]: order.nodes }, order.nodes);
  const fsyncModes = options(
    { '': 'immediately', everysec: 'every second', never: 'eventually' },
    order.fsync,
  );
  const retryModes = options(
    { '': 'retries the write', no: 'gives up and reports “unknown”' },
    order.scenario.noRetry ? 'no' : '',
  );
  const bugNames = options(
    order.bug in bugs || !order.bug ? bugs : { ...bugs, [order.bug]: order.bug },
    order.bug,
  );
  const seed = Number(order.seed) || 1;
  return `
    <div class="row"><label>Nodes${spares}<select name="nodes">${nodeCounts}</select></label>
      <label>Flush to disk<select name="fsync">${fsyncModes}</select></label>
      <label>Seed<input name="seed" type="number" min="1" value="${seed}"></label></div>
    <label>Client operations<textarea name="script" rows="5" spellcheck="false"
      aria-describedby="help">${escape(format(order))}</textarea></label>
    <fieldset><legend>Faults</legend><ul id="faults"></ul><p id="add"></p></fieldset>
    <label>If there is no reply, the app<select name="retry">${retryModes}</select></label>
    <label>Inject a known bug<select name="bug">${bugNames}</select></label>`;
}

function renderForm() {
  const fields = order.flags
    ? `<label>Simulator flags<input name="flags" value="${escape(order.flags)}"></label>`
    : scenarioFields();
  notes.innerHTML = `<p class="eyebrow">Free play</p>
    <h1>${order.flags ? 'A seed from the test suite' : 'Your own experiment'}</h1>
    <form id="free">${fields}
      <p class="row"><button class="run">Run</button>
        <button type="button" id="copy">Copy link</button></p>
      <p id="problem" class="error" role="alert"></p></form>
    <div id="verdict" aria-live="polite"></div>
    ${order.flags ? '' : scriptHelp}`;
  const form = notes.querySelector('form');
  form.onsubmit = (e) => {
    e.preventDefault();
    readForm(form) && share();
  };
  if (!order.flags) {
    const updateNodes = () => {
      order.nodes = Number(form.nodes.value);
      faults.renderList(form.querySelector('#faults'), order);
      const buttons = Array.from(
        { length: order.nodes },
        (_, i) => `<button type="button" value="${i + 1}">${i + 1}</button>`,
      );
      form.querySelector('#add').innerHTML = `Add a fault at node ${buttons.join(' ')}`;
    };
    updateNodes();
    form.nodes.onchange = updateNodes;
    form.querySelector('#add').onclick = ({ target }) => {
      if (target.value) addFault(Number(target.value), 0);
    };
  }
  form.querySelector('#copy').onclick = async () => {
    if (!readForm(form)) return;
    await navigator.clipboard?.writeText(`${location.href.split('#')[0]}#/s/${await pack(order)}`);
    form.querySelector('#copy').textContent = 'Copied';
  };
}

// Updates the order from the form. If the input is invalid, it shows the error and returns false.
function readForm(form) {
  notes.querySelector('#problem').textContent = '';
  const { flags, fsync, seed, script, retry, bug } = Object.fromEntries(new FormData(form));
  try {
    if (order.flags) {
      order = { flags };
    } else {
      const { people, clients } = parse(script);
      const steps = clients.flat();
      const used = steps.map((s) => s.key);
      const { faults, accounts } = order.scenario;
      const last = Math.max(
        ...steps.map((s) => s.at + (s.times ?? 0) * (s.each ?? 0)),
        ...faults.map((form) => form.at + (form.for ?? 0)),
      );
      // An experiment's custom captions, such as "Ana writes ten notes", apply only to its original
      // script.
      if (script.trim() !== format(order).trim()) delete order.words;
      Object.assign(order, {
        people,
        seed: Number(seed),
        fsync: fsync || undefined,
        key: used.includes(order.key) ? order.key : used[0],
        from: 0,
        asides: undefined,
        measure: undefined,
      });
      order.scenario = {
        clients,
        faults,
        accounts,
        endMs: last + settleMs,
        noRetry: retry === 'no' || undefined,
      };
    }
    if (bug) order.bug = bug;
    else delete order.bug;
  } catch (error) {
    notes.querySelector('#problem').textContent = error.message;
    return false;
  }
  return true;
}

// Stores the order in the URL. The router then starts the run, unless the URL is unchanged.
async function share() {
  const to = `#/s/${await pack(order)}`;
  if (location.hash === to) await play();
  else location.hash = to;
}

async function play() {
  // Copy the order, because the form can modify it while the simulation is running.
  const visit = stage.visit;
  const orderCopy = structuredClone(order);
  try {
    const result = await stage.simulate(orderCopy);
    if (visit !== stage.visit) return;
    story = result;
  } catch (error) {
    if (visit === stage.visit) notes.querySelector('#problem').textContent = error.message;
    return;
  }
  testState.shows = story.hash;
  const verdictBox = notes.querySelector('#verdict');
  stage.show(story, {
    order: orderCopy,
    from: order.flags ? Math.max(0, story.steps.length - 12) : 0,
    onEnd() {
      verdictBox.className = story.verdict.legal ? 'good' : 'bad';
      const title = story.verdict.legal ? 'All guarantees held.' : 'A guarantee was violated.';
      verdictBox.innerHTML = `<h2>${title}</h2>${checker(story.verdict)}
        <p class="judge">This run had ${story.events.toLocaleString('en')} events, and its link
          always replays the same events. Run hash: <code>${escape(story.hash)}</code></p>`;
      if (!stage.isSmallScreen()) verdictBox.scrollIntoView({ block: 'nearest' });
      testState.ended = { hash: story.hash, legal: story.verdict.legal };
    },
  });
}
