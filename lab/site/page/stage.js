// The stage plays back a story, which is the record of one simulated run. It consists of the
// diagram, a row of cards that show the state of each client and node, and a player that steps
// through the captions.

import * as address from './address.js';
import * as cards from './cards.js';
import { Diagram } from './diagram.js';
import { $, setHTML } from './dom.js';
import { progressBar } from './loading.js';
import { Ring } from './ring.js';
import { finishedRun, isLoaded, run, testState } from './runs.js';
import { escape, plain, rich } from './text.js';

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)').matches;
export const isSmallScreen = () => innerWidth <= 900;
const speeds = [1, 2, 0.5];

// The story on the screen, and its diagram.
let story;
let diagram;
// The run that the player controls, or undefined if there is none. It has the options of show(),
// and also the run's unfiltered story, the first step to play, and whether it has been watched.
let current;
// Which events are shown, as { all, key }. See address.js.
let view = {};
// viewChange is aborted when the user selects another view before the previous one is ready.
let viewChange = new AbortController();
let timer;
let onAddFault;
let step = -1;
let playing = false;
let speed = 0;

// Stops the player. The diagram stays on the screen until the next one replaces it.
export function leave() {
  pause();
  viewChange.abort();
  current = undefined;
  $('result').hidden = true;
}

// Shows a story's lanes without any events, along with an introductory caption. If faultHandler is
// set, clicking a node calls it with the node and the current time.
export function clear(newStory, intro, faultHandler) {
  leave();
  onAddFault = faultHandler;
  story = newStory;
  step = -1;
  document.body.classList.remove('ran');
  $('stage').classList.remove('soon');
  if (story) {
    paint();
  } else {
    diagram = undefined;
    $('keys').hidden = true;
    $('diagram').replaceChildren();
    setHTML($('cards'), '');
  }
  $('scroll').scrollTop = 0;
  say(rich(intro));
}

function say(html) {
  $('sentence').innerHTML = `<p>${html}</p>`;
}

// Runs a simulation. While it takes longer than 300 ms, the caption says what it is waiting for.
async function simulate(order, signal) {
  let previous;
  let since;
  const progress = setInterval(() => {
    let text = 'This run will start when the simulator has loaded.';
    if (isLoaded()) {
      since ??= performance.now();
      const isLong = performance.now() - since > 10_000;
      text = isLong ? 'Simulating… A long run can take a few minutes.' : 'Simulating…';
    }
    if (text !== previous && !signal.aborted) say(text + progressBar());
    previous = text;
  }, 300);
  try {
    const result = await run(order, signal);
    signal.throwIfAborted();
    return result;
  } finally {
    clearInterval(progress);
  }
}

// Returns the story that shows a run in a view. A recording omits the minor messages, and is the
// same run as the simulator's in all other respects.
async function storyFor({ order, recording, whole }, { all, key }, signal) {
  if (key !== undefined) {
    return simulate({ ...order, key: key || whole.key, only: key !== '' }, signal);
  }
  return finishedRun(order) ?? (recording && !all ? recording : simulate(order, signal));
}

// Shows the run of an order as the current address describes it, and from then on keeps the address
// up to date. It resolves once the run is on the screen, and rejects if the simulation fails or the
// signal is aborted. The options are:
//
//   order       the simulator's input
//   recording   the run's prerecorded story, if there is one
//   firstStep   a function that returns the step at which to start playing a story
//   note        a remark on that step
//   fast        whether to show each step for a shorter time
//   onEnd       a function that is called with the story when the user first sees the last step
export async function show(options, signal) {
  const { path, params } = address.current();
  const newView = { all: 'all' in params, key: params.key };
  const whole = await storyFor(options, { all: newView.all }, signal);
  const isFiltered = newView.key !== undefined;
  const shown = isFiltered ? await storyFor({ ...options, whole }, newView, signal) : whole;
  signal.throwIfAborted();
  story = shown;
  view = newView;
  step = -1;
  const from = options.firstStep?.(story) ?? 0;
  current = { ...options, path, params, whole, from, done: false };
  document.body.classList.add('ran');
  $('all').checked = view.all;
  paint();
  const isRestored = 'step' in params;
  if (isSmallScreen()) {
    $('stage').scrollIntoView({ behavior: reducedMotion || isRestored ? 'auto' : 'smooth' });
  }
  if ('done' in params) finish();
  if (isRestored) {
    goToStep((parseInt(params.step, 10) || 1) - 1, true);
  } else if (reducedMotion) {
    goToStep(Infinity);
  } else {
    goToStep(from, true);
    if (!current.done) play();
  }
  testState.shows = { hash: story.hash, recorded: story === options.recording };
}

function finish() {
  const { whole, onEnd } = current;
  current.done = true;
  pause();
  onEnd(whole);
  testState.ended = { found: whole.found, legal: whole.verdict.legal, hash: whole.hash };
}

// Reports whether the user has chosen to see all messages.
export const showsAll = () => !!current && view.all;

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
    all: !!view.all,
  });
  $('slider').max = Math.max(0, story.steps.length - 1);
  $('more').hidden = !!story.ring;
  renderKeys();
  cards.layOut(story, !!onAddFault);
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
  const keyButton = (key, i) => `<button id="key-${i}" data-key="${escape(key)}"
    aria-pressed="${key === now}">${escape(key || 'all keys')}</button>`;
  setHTML($('keys'), `Follow ${['', ...all].map(keyButton).join(' ')}`);
}

// Shows the current run in another view, at the same point in the run. If that fails, the caption
// has the error, and the controls return to the view that is still on the screen.
async function changeView(change) {
  if (!current) return;
  pause();
  viewChange.abort();
  viewChange = new AbortController();
  const { signal } = viewChange;
  const newView = { ...view, all: $('all').checked, ...change };
  let newStory;
  try {
    newStory = await storyFor(current, newView, signal);
  } catch (error) {
    if (signal.aborted) return;
    say(`<span class="error">${escape(error.message)}</span>`);
    $('all').checked = view.all;
    return;
  }
  if (newView.key !== view.key) {
    const now = story.steps[step]?.t ?? 0;
    step = newStory.steps.findLastIndex((s) => s.t <= now);
  }
  story = newStory;
  view = newView;
  paint();
  goToStep(step, true);
  testState.shows = { hash: story.hash, recorded: story === current.recording };
}

// Returns the time at which step i ends.
const endTimeOf = (i) => (i < 0 ? -Infinity : (story.steps[i + 1]?.t ?? Infinity));

function draw() {
  diagram.show(endTimeOf(step), step);
  diagram.render($('scroll').scrollTop, $('scroll').clientHeight);
  cards.update(story, endTimeOf(step));
}

// Shows step i. If jump is true, the diagram scrolls to the step without animation.
function goToStep(i, jump = reducedMotion) {
  if (!current) return;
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
  const last = step >= story.steps.length - 1;
  $('result').hidden = !last;
  if (last) pause();
  if (last && !current.done) finish();
  address.replace(current.path, { ...current.params, step: step + 1, done: current.done, ...view });
}

function showCaption(i) {
  const caption = story.steps[i];
  if (!caption || !current) return;
  const showNote = i > 0 && i === current.from && current.note;
  const note = showNote ? `<small>${escape(current.note)}</small>` : '';
  const time = story.people.length && `${Math.max(0, caption.t).toFixed(1)} ms`;
  $('sentence').innerHTML = `<p>${note}${rich(caption.text)}</p>
    <code>${[time, escape(caption.code ?? '')].filter(Boolean).join('<br>')}</code>`;
  $('slider').setAttribute('aria-valuetext', plain(caption.text));
}

function play() {
  if (!current) return;
  if (step === story.steps.length - 1) goToStep(0);
  playing = true;
  // Show each step for long enough to read its caption.
  const delayMs = () =>
    ((900 + $('sentence').firstChild.textContent.length * 24) * (current.fast ? 0.7 : 1)) /
    speeds[speed];
  const advance = () => {
    goToStep(step + 1);
    if (playing) timer = setTimeout(advance, delayMs());
  };
  timer = setTimeout(advance, delayMs());
  renderPlayButton();
}

function pause() {
  playing = false;
  clearTimeout(timer);
  renderPlayButton();
}

function renderPlayButton() {
  const icon = playing ? 'M5 4h4v12H5zM11 4h4v12h-4z' : 'M5 3l12 7l-12 7z';
  $('play').querySelector('path').setAttribute('d', icon);
  $('play').setAttribute('aria-label', playing ? 'Pause' : 'Play');
  $('play').title = `${playing ? 'Pause' : 'Play'} (space)`;
}

// Event handlers for the player's controls.
$('keys').onclick = (e) => {
  if (e.target.dataset.key !== undefined) changeView({ key: e.target.dataset.key });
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

$('all').onchange = () => changeView({});

$('result').onclick = () =>
  ($('verdict') ?? $('notes')).scrollIntoView({
    behavior: reducedMotion ? 'auto' : 'smooth',
    block: 'start',
  });

$('scroll').onscroll = () => diagram?.render($('scroll').scrollTop, $('scroll').clientHeight);

// Hovering over an event shows its description, and hovering elsewhere shows the caption of the
// step under the pointer. Clicking jumps to that step.
const stepUnderPointer = (e) =>
  current ? diagram.stepAt(e.clientY - $('diagram').getBoundingClientRect().top) : -1;

$('diagram').onpointermove = (e) => {
  if (!current || playing || e.pointerType === 'touch') return;
  const i = stepUnderPointer(e);
  diagram.highlight(diagram.hover, i <= step ? i : -1);
  const event = e.target.closest('[data-says]');
  if (event) say(escape(event.dataset.says));
  else if (i >= 0 && i <= step) showCaption(i);
};

$('diagram').onpointerleave = () => {
  if (current && !playing) {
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
// Pause on pointerdown, because otherwise the next step could replace the text in mid-click.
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

// Space keeps its usual meaning on these controls. The exception is a button that has the data-plays
// attribute, because it started the current run and would only restart it.
const usesSpace = 'button:not([data-plays]), summary, [type=checkbox]';
const usesAllKeys = 'textarea, select, input:not([type=range], [type=checkbox])';

addEventListener('keydown', (e) => {
  const hasModifier = e.ctrlKey || e.metaKey || e.altKey;
  if (!current || hasModifier || $('menu').open || e.target.matches(usesAllKeys)) return;
  const button = { ArrowRight: 'next', ArrowLeft: 'back', ' ': 'play' }[e.key];
  if (!button || (button === 'play' && e.target.matches(usesSpace))) return;
  e.preventDefault();
  if (button !== 'play' || !e.repeat) $(button).click();
});

let width;
new ResizeObserver(([{ contentRect: r }]) => {
  if (story && r.width && r.width !== width) {
    paint();
    goToStep(step);
  }
  width = r.width;
}).observe($('scroll'));
