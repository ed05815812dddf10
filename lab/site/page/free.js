// Free play: the reader's own experiment, and any run that a link holds.
import * as stage from './stage.js';
import * as faults from './faults.js';
import { figures, load, pack, unpack } from './runs.js';
import { parse, write } from './script.js';
import { escape, options } from './text.js';
import { checker } from './experiment.js';

const notes = document.getElementById('notes');
const bugs = {
  '': 'none', 'local-read': 'a leader answers reads without asking anybody', 'repeat-as-new': 'a client forgets the number of a request', 'no-pre-vote': 'elections start without a pre-vote',
  'no-checksum': 'nobody compares checksums', 'early-ack': 'nodes say “done” before it is on disk', 'skipped-fsync': 'the disk is never asked to keep anything',
  'long-lease': 'a leader believes in its lease for too long',
};
const beginning = { seed: 7, nodes: 3, people: ['Ana', 'Ben'], key: 'note', scenario: { endMs: 2000, clients: [
  [{ at: 20, do: 'put', key: 'note', value: 'milk' }, { at: 500, do: 'put', key: 'note', value: 'bread' }], [{ at: 800, do: 'get', key: 'note', level: 'local', node: '2' }],
], faults: [{ at: 300, for: 900, what: 'isolate', node: '2' }] } };

// A run goes on for this long after its last operation or fault: enough for an election.
const afterwardsMs = 2000;

let order, story;

// open shows the run that a link holds; without one, something to begin with.
export async function open(packed) {
  const visit = stage.visit, of = packed ? await unpack(packed).catch(() => {}) : structuredClone(beginning);
  if (visit !== stage.visit) return;
  if (!of?.flags && !of?.scenario) throw Error('This link is cut off: it holds no run.');
  [order, story] = [of, undefined];
  document.title = 'Free play · VegaDB laboratory';
  if (order.flags) stage.clear(undefined, 'A simulated cluster of the test suite: its clients and faults follow from the seed.');
  else stage.clear(opening(), 'Write down what people do. **Click a node to break something**, at any moment of a run.', breakAt);
  form();
  load();
  if (packed) await play();
}

// opening has the people and nodes of the order, before the first run.
function opening() {
  const nodes = Math.min(order.nodes, 7), states = Array.from({ length: nodes }, (_, i) => ({ n: i + 1, role: i ? 'follower' : 'leader', term: 0, value: '' }));
  return { people: order.people ?? [], nodes, leader: 1, states, arrows: [], marks: [], spans: [], steps: [] };
}

function breakAt(node, at) {
  faults.choose(order, node, at, () => {
    faults.list(notes.querySelector('#faults'), order);
    notes.querySelector('form').requestSubmit();
  });
}

function form() {
  notes.innerHTML = `<p class="eyebrow">Free play</p><h1>${order.flags ? 'A seed of the test suite' : 'Your own experiment'}</h1>
    <form id="free">${order.flags ? `<label>Flags of the simulator<input name="flags" value="${escape(order.flags)}"></label>` : `
      <div class="row"><label>Nodes${order.spares ? ` (+${Number(order.spares)} spare)` : ''}<select name="nodes">${options({ 1: 1, 3: 3, 5: 5, [order.nodes]: order.nodes }, order.nodes)}</select></label>
        <label>Written to disk<select name="fsync">${options({ '': 'immediately', everysec: 'each second', never: 'some time' }, order.fsync)}</select></label>
        <label>Seed<input name="seed" type="number" min="1" value="${Number(order.seed) || 1}"></label></div>
      <label>Who does what<textarea name="script" rows="5" spellcheck="false" aria-describedby="help">${escape(write(order))}</textarea></label>
      <fieldset><legend>What breaks</legend><ul id="faults"></ul><p id="add"></p></fieldset>
      <label>Without an answer, an app<select name="retry">${options({ '': 'sends its change again', no: 'gives up, and says “unknown”' }, order.scenario.noRetry ? 'no' : '')}</select></label>
      <label>A known bug in the database<select name="bug">${options(order.bug in bugs || !order.bug ? bugs : { ...bugs, [order.bug]: order.bug }, order.bug)}</select></label>`}
      <p class="row"><button class="run">Run</button><button type="button" id="copy">Copy the link</button></p>
      <p id="problem" class="error" role="alert"></p></form>
    <div id="verdict" aria-live="polite"></div>
    ${order.flags ? '' : `<details id="help"><summary>How to write it</summary><p>A line for each operation: <code>Ana 20 put note milk</code> is who, when (in milliseconds), what, and the rest.
      Operations: <code>get put incr delete swap lock</code>. <code>swap</code> changes a value only if nobody has since that person last saw it.
      With the accounts of experiment 13, also <code>transfer 30</code> and <code>balances</code>.</p>
      <p><code>Ben 400 get note local @2</code> reads any copy, and asks node 2 first. Other levels: <code>lease session</code> and <code>bounded</code> (at most a second old, or <code>age=200</code> ms); without one, the latest.
      <code>x50/20</code> at the end: 50 times, every 20 ms. <code>ttl=300</code>: a lock for 300 ms.</p></details>`}`;
  const f = notes.querySelector('form');
  f.onsubmit = e => { e.preventDefault(); read(f) && share(); };
  if (!order.flags) {
    const nodes = () => {
      order.nodes = Number(f.nodes.value);
      faults.list(f.querySelector('#faults'), order);
      f.querySelector('#add').innerHTML = `Add one at node ${Array.from({ length: order.nodes }, (_, i) => `<button type="button" value="${i + 1}">${i + 1}</button>`).join(' ')}`;
    };
    nodes();
    f.nodes.onchange = nodes;
    f.querySelector('#add').onclick = ({ target }) => { if (target.value) breakAt(Number(target.value), 0); };
  }
  f.querySelector('#copy').onclick = async () => {
    if (!read(f)) return;
    await navigator.clipboard?.writeText(`${location.href.split('#')[0]}#/s/${await pack(order)}`);
    f.querySelector('#copy').textContent = 'Copied';
  };
}

// read takes up what the form says. False: something is wrong with it.
function read(f) {
  notes.querySelector('#problem').textContent = '';
  const { flags, fsync, seed, script, retry, bug } = Object.fromEntries(new FormData(f));
  try {
    if (order.flags) order = { flags };
    else {
      const { people, clients } = parse(script), steps = clients.flat(), used = steps.map(s => s.key), { faults, accounts } = order.scenario;
      const last = Math.max(...steps.map(s => s.at + (s.times ?? 0) * (s.each ?? 0)), ...faults.map(f => f.at + (f.for ?? 0)));
      // An experiment's own sentences, such as “Ana writes ten notes”, fit its own script only.
      if (script.trim() !== write(order).trim()) delete order.words;
      Object.assign(order, { people, seed: Number(seed), fsync: fsync || undefined, key: used.includes(order.key) ? order.key : used[0], from: 0, asides: undefined, measure: undefined });
      order.scenario = { clients, faults, accounts, endMs: last + afterwardsMs, noRetry: retry === 'no' || undefined };
    }
    if (bug) order.bug = bug; else delete order.bug;
  } catch (error) {
    notes.querySelector('#problem').textContent = error.message;
    return false;
  }
  return true;
}

// share puts the run into the address: that runs it.
async function share() {
  const to = `#/s/${await pack(order)}`;
  if (location.hash === to) await play(); else location.hash = to;
}

async function play() {
  const visit = stage.visit, mine = structuredClone(order); // the form may change the order during the run
  try {
    const of = await stage.simulate(mine);
    if (visit !== stage.visit) return;
    story = of;
  } catch (error) {
    if (visit === stage.visit) notes.querySelector('#problem').textContent = error.message;
    return;
  }
  figures.shows = story.hash;
  const v = notes.querySelector('#verdict');
  stage.show(story, {
    order: mine,
    from: order.flags ? Math.max(0, story.steps.length - 12) : 0,
    onEnd() {
      v.className = story.verdict.legal ? 'good' : 'bad';
      v.innerHTML = `<h2>${story.verdict.legal ? 'All promises were kept.' : 'A promise was broken.'}</h2>${checker(story.verdict)}
        <p class="judge">${story.events.toLocaleString('en')} events. The same link brings the same ones: <code>${escape(story.hash)}</code></p>`;
      if (!stage.small()) v.scrollIntoView({ block: 'nearest' });
      figures.ended = { hash: story.hash, legal: story.verdict.legal };
    },
  });
}
