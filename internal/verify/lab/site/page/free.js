// Free play: the reader's own experiment, and any run that a link holds.
import * as stage from './stage.js';
import { figures, pack, run, unpack } from './runs.js';
import { faults, parse, write } from './script.js';
import { escape } from './text.js';
import { checker } from './experiment.js';

const notes = document.getElementById('notes');
const bugs = {
  '': 'none', 'local-read': 'a leader answers reads without asking anybody', 'repeat-as-new': 'a client forgets the number of a request', 'no-pre-vote': 'elections begin without a question',
  'no-checksum': 'nobody compares checksums', 'early-ack': 'nodes say “done” before it is on disk', 'skipped-fsync': 'the disk is never asked to keep anything',
  'long-lease': 'a leader believes in its lease for too long',
};
const beginning = { seed: 7, nodes: 3, people: ['Ana', 'Ben'], key: 'note', scenario: { endMs: 2000, clients: [
  [{ at: 20, do: 'put', key: 'note', value: 'milk' }, { at: 500, do: 'put', key: 'note', value: 'bread' }], [{ at: 800, do: 'get', key: 'note', level: 'local', node: '2' }],
], faults: [{ at: 300, for: 900, what: 'isolate', node: '2' }] } };

let order, story;

// open shows the run that a link holds; without one, something to begin with.
export async function open(packed) {
  try {
    order = packed ? await unpack(packed) : beginning;
  } catch {
    throw Error('This link is cut off: it holds no run.');
  }
  document.title = 'Free play · VegaDB laboratory';
  story = undefined;
  stage.clear(undefined, order.flags ? 'A simulated cluster of the test suite: its clients and faults follow from the seed.' : 'Write down what people do and what breaks. Then see what happens.');
  form();
  if (packed) await play();
}

const options = (list, now) => Object.entries(list).map(([v, text]) => `<option value="${escape(v)}" ${v === String(now ?? '') ? 'selected' : ''}>${escape(text)}</option>`).join('');

function form() {
  notes.innerHTML = `<p class="eyebrow">Free play</p><h1>${order.flags ? 'A seed of the test suite' : 'Your own experiment'}</h1>
    <form id="free">${order.flags ? `<label>Flags of the simulator<input name="flags" value="${escape(order.flags)}"></label>` : `
      <div class="row"><label>Nodes<select name="nodes">${options({ 1: 1, 3: 3, 5: 5 }, order.nodes)}</select></label>
        <label>Written to disk<select name="fsync">${options({ '': 'at once', everysec: 'each second', never: 'some time' }, order.fsync)}</select></label>
        <label>Seed<input name="seed" type="number" min="1" value="${Number(order.seed) || 1}"></label></div>
      <label>Who does what, and what breaks<textarea name="script" rows="9" spellcheck="false" aria-describedby="help">${escape(write(order))}</textarea></label>
      <label>Add a fault<select name="fault"><option value="">choose…</option>${options(faults)}</select></label>
      <label>A known bug in the database<select name="bug">${options(order.bug in bugs || !order.bug ? bugs : { ...bugs, [order.bug]: order.bug }, order.bug)}</select></label>`}
      <p class="row"><button class="run">Run</button><button type="button" id="copy">Copy the link</button></p>
      <p id="problem" class="error" role="alert"></p></form>
    <div id="verdict" aria-live="polite"></div>
    ${order.flags ? '' : `<details id="help"><summary>How to write it</summary><p>A line for each thing: <code>Ana 20 put note milk</code> is who, when (in milliseconds), what, and the rest.
      Operations: <code>get put incr delete swap lock</code>. <code>swap</code> changes a value only if nobody has since that person last saw it.</p>
      <p><code>Ben 400 get note local @2</code> reads any copy, and asks node 2 first. Other levels: <code>lease session</code> and <code>bounded</code> (at most a second old); without one, the latest.
      <code>x50/20</code> at the end: 50 times, every 20 ms.</p><p><code>fault 100-900 isolate leader</code>: from when to when, what, and which node.</p></details>`}`;
  const f = notes.querySelector('form');
  f.onsubmit = e => { e.preventDefault(); read(f) && share(); };
  if (f.fault) f.fault.onchange = () => {
    f.script.value = `${f.script.value.trimEnd()}\nfault 300-900 ${f.fault.value} leader${['link', 'split'].includes(f.fault.value) ? ' follower' : ''}\n`;
    f.fault.value = '';
  };
  f.querySelector('#copy').onclick = async () => {
    if (!read(f)) return;
    await navigator.clipboard?.writeText(`${location.href.split('#')[0]}#/s/${await pack(order)}`);
    f.querySelector('#copy').textContent = 'Copied';
  };
}

// read takes up what the form says. False: something is wrong with it.
function read(f) {
  const { flags, nodes, fsync, seed, script, bug } = Object.fromEntries(new FormData(f));
  try {
    if (order.flags) order = { flags };
    else {
      const { people, scenario } = parse(script);
      if (order.scenario.noRetry) scenario.noRetry = true;
      const used = scenario.clients.flat().map(s => s.key);
      order = { ...order, people, scenario, nodes: Number(nodes), seed: Number(seed), fsync, key: used.includes(order.key) ? order.key : used[0], from: 0, asides: undefined, measure: undefined };
      if (!fsync) delete order.fsync;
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
  const mine = order, slow = stage.busy();
  try {
    const of = await run(order).finally(() => clearTimeout(slow));
    if (order !== mine) return;
    story = of;
  } catch (error) {
    notes.querySelector('#problem').textContent = error.message;
    return;
  }
  figures.shows = story.hash;
  const v = notes.querySelector('#verdict');
  stage.show(story, {
    order,
    from: order.flags ? Math.max(0, story.steps.length - 12) : 0,
    onEnd() {
      v.className = story.verdict.legal ? 'good' : 'bad';
      v.innerHTML = `<h2>${story.verdict.legal ? 'All promises were kept.' : 'A promise was broken.'}</h2>${checker(story.verdict)}
        <p class="judge">${story.events.toLocaleString('en')} events. The same link brings the same ones: <code>${escape(story.hash)}</code></p>`;
      figures.ended = { hash: story.hash, legal: story.verdict.legal };
    },
  });
}
