// The stage plays back a story, which is the record of one simulated run. It consists of the
// diagram, a row of cards that show the state of each client and node, and a player that steps
// through the captions.

import { Diagram, lanesOf } from './diagram.js';
import { progressBar } from './loading.js';
import { Ring } from './ring.js';
import { testState, run } from './runs.js';
import { escape, plain, rich } from './text.js';

const $ = (id) => document.getElementById(id);
export const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)').matches;
export const isSmallScreen = () => innerWidth <= 900;
const speeds = [1, 2, 0.5];

let story;
let diagram;
let options;
let timer;
let progressTimer;
let onAddFault;
let step = -1;
let playing = false;
let speed = 0;
let ended = false;

// visit is incremented whenever the user navigates to another page. Asynchronous code compares it
// with an earlier value, so that it can discard results that belong to a previous page.
export let visit = 0;

export function leave() {
  visit++;
  pause();
  clearTimeout(progressTimer);
}

// Shows a story's lanes without any events, along with an introductory caption. If faultHandler is
// set, clicking a node calls it with the node and the current time.
export function clear(newStory, intro, faultHandler) {
  onAddFault = faultHandler;
  pause();
  story = newStory;
  step = -1;
  options = {};
  document.body.classList.remove('ran');
  $('stage').classList.remove('soon');
  $('result').hidden = true;
  if (story) {
    paint();
  } else {
    diagram = undefined;
    $('keys').hidden = true;
    $('diagram').replaceChildren();
    $('cards').replaceChildren();
  }
  $('scroll').scrollTop = 0;
  $('sentence').innerHTML = `<p>${rich(intro)}</p>`;
}

// Runs a simulation, and shows a progress message if it takes longer than 300 ms.
export function simulate(order) {
  pause();
  clearTimeout(progressTimer);
  const ownTimer = setTimeout(() => {
    const text = testState.ready
      ? 'Simulating…'
      : `This run will start when the simulator has loaded.${progressBar()}`;
    $('sentence').innerHTML = `<p>${text}</p>`;
  }, 300);
  progressTimer = ownTimer;
  return run(order).finally(() => clearTimeout(ownTimer));
}

// Plays a story, starting at the step from. onEnd is called once, when playback reaches the last
// step. recorded indicates a prerecorded story, which omits the minor messages.
export function show(newStory, { order, from = 0, note, onEnd, fast, recorded }) {
  pause();
  clearTimeout(progressTimer);
  if (recorded) $('all').checked = false;
  story = newStory;
  step = -1;
  options = { order, from, note, onEnd, fast, recorded };
  ended = false;
  document.body.classList.add('ran');
  paint();
  if (isSmallScreen()) $('stage').scrollIntoView({ behavior: reducedMotion ? 'auto' : 'smooth' });
  goToStep(from, true);
  if (reducedMotion) goToStep(Infinity);
  else play();
}

// Calls change, which modifies the notes, while keeping the stage in the same place on the screen.
// On a phone the notes are above the stage, so they could otherwise push it out of view.
export function keepInView(change) {
  const top = () => $('stage').getBoundingClientRect().top;
  const before = top();
  change();
  if (isSmallScreen() && before < innerHeight / 2) scrollBy(0, top() - before);
}

// Returns the entire diagram as SVG. This is used to generate the pictures in lab/lessons.
testState.picture = () => {
  diagram.render(0, diagram.height);
  diagram.labelLanes();
  return $('diagram').outerHTML;
};

function paint() {
  const box = $('scroll');
  diagram = new (story.ring ? Ring : Diagram)($('diagram'), story, {
    width: box.clientWidth,
    tall: box.clientHeight,
    all: $('all').checked,
  });
  $('slider').max = Math.max(0, story.steps.length - 1);
  $('more').hidden = !!story.ring;
  renderKeys();
  $('dots').innerHTML =
    story.steps.length > 60
      ? ''
      : story.steps.map((s) => `<i class="${s.tone ?? ''}"></i>`).join('');
  draw();
}

// If the run uses several keys, renders buttons that let the user follow a single key.
function renderKeys() {
  const all = story.keys ?? [];
  const now = story.only ? story.key : '';
  $('keys').hidden = all.length < 2;
  const keyButton = (key) => `<button data-key="${escape(key)}" aria-pressed="${key === now}"
    ${options.order ? '' : 'disabled'}>${escape(key || 'all keys')}</button>`;
  $('keys').innerHTML = `Follow ${['', ...all].map(keyButton).join(' ')}`;
}

// Shows only the events that involve key. An empty string selects all keys.
async function follow(key) {
  if (!(await resimulate({ ...options.order, key: key || story.key, only: key !== '' }))) return;
  $('keys').querySelector('[aria-pressed=true]').focus();
  testState.follows = key;
}

// Simulates the current scenario again with a modified order, and returns to the same point in
// time. Returns false if the simulation failed or the user has since opened another run.
async function resimulate(order) {
  const previous = story;
  const now = story.steps[step]?.t ?? 0;
  const newStory = await simulate(order).catch((error) => {
    if (story === previous) {
      $('sentence').innerHTML = `<p class="error">${escape(error.message)}</p>`;
    }
  });
  if (!newStory || story !== previous) return false;
  story = newStory;
  options.recorded = false;
  step = Math.max(
    0,
    newStory.steps.findLastIndex((s) => s.t <= now),
  );
  paint();
  goToStep(step, true);
  testState.simulated = newStory.hash;
  return true;
}

// Returns the time at which step i ends.
const endTimeOf = (i) => (i < 0 ? -Infinity : (story.steps[i + 1]?.t ?? Infinity));

function draw() {
  diagram.show(endTimeOf(step), step);
  diagram.render($('scroll').scrollTop, $('scroll').clientHeight);
  renderCards();
}

// Shows step i. If jump is true, the diagram scrolls to the step without animation.
export function goToStep(i, jump = reducedMotion) {
  if (!document.body.classList.contains('ran')) return;
  step = Math.max(0, Math.min(i, story.steps.length - 1));
  showCaption(step);
  $('slider').value = step;
  const box = $('scroll');
  const [top, bottom] = [diagram.edges[step], diagram.edges[step + 1]];
  box.scrollTo({
    top: (top + Math.min(bottom, top + box.clientHeight)) / 2 - box.clientHeight * 0.6,
    behavior: jump || (!playing && story.steps.length > 60) ? 'auto' : 'smooth',
  });
  draw();
  const last = step === story.steps.length - 1;
  $('result').hidden = !last;
  if (last && !ended) {
    ended = true;
    pause();
    options.onEnd?.();
  }
}

function showCaption(i) {
  const current = story.steps[i];
  if (!current) return;
  const showNote = i > 0 && i === options.from && options.note;
  const note = showNote ? `<small>${escape(options.note)}</small>` : '';
  const time = story.people.length && `${Math.max(0, current.t).toFixed(1)} ms`;
  $('sentence').innerHTML = `<p>${note}${rich(current.text)}</p>
    <code>${[time, escape(current.code ?? '')].filter(Boolean).join('<br>')}</code>`;
  $('slider').setAttribute('aria-valuetext', plain(current.text));
}

// Renders the cards, which show each client's latest reply and each node's current state.
function renderCards() {
  const now = {};
  const end = endTimeOf(step);
  const showTerms = new Set(story.states.map((s) => s.term)).size > 1;
  for (const s of story.states) {
    if (!now[s.n] || s.t < end) now[s.n] = s;
  }
  const people = story.people.map((name, i) => {
    const mark = story.marks.findLast((mark) => mark.lane === 101 + i && mark.t < end);
    const texts = { call: '…', timeout: '?', odd: escape(mark?.text), reply: escape(mark?.text) };
    const size = mark?.text?.length > 7 ? 'long' : '';
    return `<div class="card client"><h2>${escape(name)}</h2><small>&nbsp;</small>
      <p class="big ${size}">${texts[mark?.kind] ?? '&nbsp;'}</p></div>`;
  });
  const nodes = Array.from({ length: story.nodes }, (_, i) =>
    nodeCard(now[i + 1] ?? { n: i + 1, role: 'down', value: '' }, showTerms),
  );
  $('cards').style.gridTemplateColumns = `repeat(${lanesOf(story).length}, 1fr)`;
  $('cards').innerHTML = people.join('') + nodes.join('');
}

const roles = { leader: 'leader', seeking: 'no leader', down: 'down', spare: 'not in use' };
const entryStates = { written: 'written', disk: 'on disk', committed: 'committed' };

function nodeCard(state, showTerms) {
  const snapshot = state.snap
    ? '<i class="snap" title="A snapshot that replaces all earlier entries">▣</i>'
    : '';
  const entries = (state.log ?? []).map((entry) => {
    const label = escape(entry.text).replace(/^(.*) (#\d+)$/, '<b>$1</b> $2');
    return `<i class="${entry.is}" title="${entryStates[entry.is]}">${label}</i>`;
  });
  const cells = snapshot + entries.join('');
  const about = state.about
    ? escape(state.about)
    : [
        roles[state.role],
        showTerms &&
          !['down', 'member', 'spare'].includes(state.role) &&
          `<span>term ${state.term}</span>`,
      ]
        .filter(Boolean)
        .join(' <span>·</span> ');
  const value = ['down', 'spare'].includes(state.role) ? '–' : escape(state.value || '–');
  const emptyLog = state.role === 'down' ? 'disk: empty' : 'log: empty';
  const log =
    state.role === 'member'
      ? `<p class="log">${state.value === '1' ? 'partition' : 'partitions'}</p>`
      : `<p class="log" aria-label="Latest log entries">${cells || emptyLog}</p>`;
  const faultButton = `<button data-break="${state.n}"
    aria-label="Add a fault at node ${state.n}">break…</button>`;
  return `<div class="card ${state.role} n${state.n}"><h2>node ${state.n}</h2>
    <small>${about || '&nbsp;'}</small>
    <p class="big ${state.value.length > 7 ? 'long' : ''}">${value}</p>
    ${log}
    ${onAddFault ? faultButton : ''}</div>`;
}

function play() {
  if (step === story.steps.length - 1) goToStep(0);
  playing = true;
  // Show each step for long enough to read its caption.
  const delayMs = () =>
    ((900 + $('sentence').firstChild.textContent.length * 24) * (options.fast ? 0.7 : 1)) /
    speeds[speed];
  const advance = () => {
    goToStep(step + 1);
    if (playing) timer = setTimeout(advance, delayMs());
  };
  timer = setTimeout(advance, delayMs());
  renderPlayButton();
}

export function pause() {
  playing = false;
  clearTimeout(timer);
  renderPlayButton();
}

function renderPlayButton() {
  const icon = playing ? 'M5 4h4v12H5zM11 4h4v12h-4z' : 'M5 3l12 7l-12 7z';
  $('play').innerHTML = `<svg viewBox="0 0 20 20"><path d="${icon}"/></svg>`;
  $('play').setAttribute('aria-label', playing ? 'Pause' : 'Play');
  $('play').title = `${playing ? 'Pause' : 'Play'} (space)`;
}

// Event handlers for the player's controls.
$('keys').onclick = (e) => {
  if (e.target.dataset.key !== undefined) follow(e.target.dataset.key);
};

const afterPause = (f) => () => {
  pause();
  f();
};

$('play').onclick = () => (playing ? pause() : play());
$('back').onclick = afterPause(() => goToStep(step - 1));
$('next').onclick = afterPause(() => goToStep(step + 1));
$('slider').oninput = (e) => {
  pause();
  goToStep(Number(e.target.value));
};

$('speed').onclick = () => {
  speed = (speed + 1) % speeds.length;
  $('speed').textContent = { 1: '1×', 2: '2×', 0.5: '½×' }[speeds[speed]];
};

$('all').onchange = () => {
  if (options.recorded) {
    resimulate(options.order);
  } else if (story) {
    paint();
    goToStep(step);
  }
};

$('result').onclick = () =>
  ($('verdict') ?? $('notes')).scrollIntoView({
    behavior: reducedMotion ? 'auto' : 'smooth',
    block: 'start',
  });

$('scroll').onscroll = () => diagram?.render($('scroll').scrollTop, $('scroll').clientHeight);

// Hovering over an event shows its description, and hovering elsewhere shows the caption of the
// step under the pointer. Clicking jumps to that step.
const stepUnderPointer = (e) =>
  diagram && step >= 0 ? diagram.stepAt(e.clientY - $('diagram').getBoundingClientRect().top) : -1;

$('diagram').onpointermove = (e) => {
  if (playing || e.pointerType === 'touch') return;
  const i = stepUnderPointer(e);
  diagram?.highlight(diagram.hover, i <= step ? i : -1);
  const event = e.target.closest('[data-says]');
  if (event) $('sentence').innerHTML = `<p>${escape(event.dataset.says)}</p>`;
  else if (i >= 0 && i <= step) showCaption(i);
};

$('diagram').onpointerleave = () => {
  if (diagram && step >= 0 && !playing) {
    diagram.highlight(diagram.hover, -1);
    showCaption(step);
  }
};

$('diagram').onclick = (e) => {
  const i = stepUnderPointer(e);
  const node = onAddFault && diagram?.nodeAt(e.clientX - $('diagram').getBoundingClientRect().left);
  if (node) {
    openFaultMenu(node, i);
  } else if (i >= 0) {
    pause();
    goToStep(i);
  }
};

const clickedNode = (e) =>
  Number(e.target.closest('.card')?.querySelector('[data-break]')?.dataset.break);
// Pause on pointerdown, because otherwise the next step could replace the button in mid-click.
$('cards').onpointerdown = (e) => {
  if (clickedNode(e)) pause();
};

$('cards').onclick = (e) => {
  if (clickedNode(e)) openFaultMenu(clickedNode(e), step);
};

// Opens the fault menu for a node, with a start time just before step i.
function openFaultMenu(node, i) {
  pause();
  onAddFault(node, Math.max(0, Math.floor(story.steps[i]?.t ?? 0) - 1));
}

addEventListener('keydown', (e) => {
  if (
    step < 0 ||
    $('menu').open ||
    e.target.matches('input, textarea, select') ||
    e.ctrlKey ||
    e.metaKey ||
    e.altKey
  ) {
    return;
  }
  if (e.key === 'ArrowRight') {
    $('next').click();
  } else if (e.key === 'ArrowLeft') {
    $('back').click();
  } else if (e.key === ' ' && !e.target.matches('button, a, summary')) {
    e.preventDefault();
    $('play').click();
  }
});

let width;
new ResizeObserver(([{ contentRect: r }]) => {
  if (story && r.width && r.width !== width) {
    paint();
    if (step >= 0) goToStep(step);
  }
  width = r.width;
}).observe($('scroll'));
