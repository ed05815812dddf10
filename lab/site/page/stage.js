// The stage: the diagram, the people and nodes above it, and the player that goes through the sentences.
import { Diagram, lanesOf } from './diagram.js';
import { bar } from './loading.js';
import { Ring } from './ring.js';
import { figures, run } from './runs.js';
import { escape, plain, rich } from './text.js';

const $ = id => document.getElementById(id);
export const calm = matchMedia('(prefers-reduced-motion: reduce)').matches;
export const small = () => innerWidth <= 900;
const speeds = [1, 2, .5];

let story, diagram, options, timer, slow, onBreak, step = -1, playing = false, speed = 0, ended = false;

// visit changes when the reader goes to another page. A run that arrives afterwards must not be shown.
export let visit = 0;

export function leave() {
  visit++;
  pause();
  clearTimeout(slow);
}

// clear shows a story's lanes and nothing of what happens. With breaks, a click on a node calls it with the node and the time.
export function clear(of, hello, breaks) {
  onBreak = breaks;
  pause();
  story = of;
  step = -1;
  options = {};
  document.body.classList.remove('ran');
  $('stage').classList.remove('soon');
  $('result').hidden = true;
  if (story) paint();
  else { diagram = undefined; $('keys').hidden = true; $('diagram').replaceChildren(); $('cards').replaceChildren(); }
  $('scroll').scrollTop = 0;
  $('sentence').innerHTML = `<p>${rich(hello)}</p>`;
}

// simulate runs an order, and says so if that takes a while.
export function simulate(order) {
  pause();
  clearTimeout(slow);
  const mine = slow = setTimeout(() => { $('sentence').innerHTML = `<p>${figures.ready ? 'Simulating…' : `This run needs the simulator.${bar()}`}</p>`; }, 300);
  return run(order).finally(() => clearTimeout(mine));
}

// show plays a story from a step on. onEnd is called once, at its last sentence. A recorded story lacks the minor messages.
export function show(of, { order, from = 0, note, onEnd, fast, recorded }) {
  pause();
  clearTimeout(slow);
  if (recorded) $('all').checked = false;
  story = of;
  step = -1;
  options = { order, from, note, onEnd, fast, recorded };
  ended = false;
  document.body.classList.add('ran');
  paint();
  if (small()) $('stage').scrollIntoView({ behavior: calm ? 'auto' : 'smooth' });
  go(from, true);
  if (calm) go(Infinity); else play();
}

// keepInView calls a function that changes the notes. On a phone they are above the picture, and would push it away from its reader.
export function keepInView(change) {
  const top = () => $('stage').getBoundingClientRect().top, before = top();
  change();
  if (small() && before < innerHeight / 2) scrollBy(0, top() - before);
}

// picture is the whole diagram as it is now, for the pages of lab/lessons.
figures.picture = () => {
  diagram.render(0, diagram.height);
  diagram.heads();
  return $('diagram').outerHTML;
};

function paint() {
  const box = $('scroll');
  diagram = new (story.ring ? Ring : Diagram)($('diagram'), story, { width: box.clientWidth, tall: box.clientHeight, all: $('all').checked });
  $('slider').max = Math.max(0, story.steps.length - 1);
  $('more').hidden = !!story.ring;
  keys();
  $('dots').innerHTML = story.steps.length > 60 ? '' : story.steps.map(s => `<i class="${s.tone ?? ''}"></i>`).join('');
  draw();
}

// keys offers the keys of a run that has several: the reader can follow one of them.
function keys() {
  const all = story.keys ?? [], now = story.only ? story.key : '';
  $('keys').hidden = all.length < 2;
  $('keys').innerHTML = `Follow ${['', ...all].map(k => `<button data-key="${escape(k)}" aria-pressed="${k === now}" ${options.order ? '' : 'disabled'}>${escape(k || 'all keys')}</button>`).join(' ')}`;
}

// follow shows all that happened to a key, and nothing else. '': to all keys.
async function follow(key) {
  if (!await replace({ ...options.order, key: key || story.key, only: key !== '' })) return;
  $('keys').querySelector('[aria-pressed=true]').focus();
  figures.follows = key;
}

// replace simulates the same scenario again, and shows the same moment of it. False: that has failed, or the reader has gone on.
async function replace(order) {
  const was = story, now = story.steps[step]?.t ?? 0;
  const of = await simulate(order).catch(error => { if (story === was) $('sentence').innerHTML = `<p class="error">${escape(error.message)}</p>`; });
  if (!of || story !== was) return false;
  story = of;
  options.recorded = false;
  step = Math.max(0, of.steps.findLastIndex(s => s.t <= now));
  paint();
  go(step, true);
  figures.simulated = of.hash;
  return true;
}

const until = i => i < 0 ? -Infinity : story.steps[i + 1]?.t ?? Infinity;

function draw() {
  diagram.show(until(step), step);
  diagram.render($('scroll').scrollTop, $('scroll').clientHeight);
  cards();
}

// go shows a step. jump: without scrolling there.
export function go(i, jump = calm) {
  if (!document.body.classList.contains('ran')) return;
  step = Math.max(0, Math.min(i, story.steps.length - 1));
  say(step);
  $('slider').value = step;
  const box = $('scroll'), [top, bottom] = [diagram.edges[step], diagram.edges[step + 1]];
  box.scrollTo({ top: (top + Math.min(bottom, top + box.clientHeight)) / 2 - box.clientHeight * .6, behavior: jump || !playing && story.steps.length > 60 ? 'auto' : 'smooth' });
  draw();
  const last = step === story.steps.length - 1;
  $('result').hidden = !last;
  if (last && !ended) {
    ended = true;
    pause();
    options.onEnd?.();
  }
}

function say(i) {
  const s = story.steps[i];
  if (!s) return;
  $('sentence').innerHTML = `<p>${i > 0 && i === options.from && options.note ? `<small>${escape(options.note)}</small>` : ''}${rich(s.text)}</p>
    <code>${[story.people.length && `${Math.max(0, s.t).toFixed(1)} ms`, escape(s.code ?? '')].filter(Boolean).join('<br>')}</code>`;
  $('slider').setAttribute('aria-valuetext', plain(s.text));
}

// The cards: what each person has been told, and what each node has come to.
function cards() {
  const now = {}, end = until(step), terms = new Set(story.states.map(s => s.term)).size > 1;
  for (const s of story.states) if (!now[s.n] || s.t < end) now[s.n] = s;
  const people = story.people.map((name, i) => {
    const m = story.marks.findLast(m => m.lane === 101 + i && m.t < end);
    return `<div class="card client"><h2>${escape(name)}</h2><small>&nbsp;</small><p class="big ${m?.text?.length > 7 ? 'long' : ''}">${{ call: '…', timeout: '?', odd: escape(m?.text), reply: escape(m?.text) }[m?.kind] ?? '&nbsp;'}</p></div>`;
  });
  const nodes = Array.from({ length: story.nodes }, (_, i) => node(now[i + 1] ?? { n: i + 1, role: 'down', value: '' }, terms));
  $('cards').style.gridTemplateColumns = `repeat(${lanesOf(story).length}, 1fr)`;
  $('cards').innerHTML = people.join('') + nodes.join('');
}

const roles = { leader: 'leader', seeking: 'no leader', down: 'does not run', spare: 'not in use' };
const states = { written: 'written', disk: 'on its disk', committed: 'committed' };

function node(s, terms) {
  const snapshot = s.snap ? '<i class="snap" title="snapshot: all before these changes, in one file">▣</i>' : '';
  const cells = snapshot + (s.log ?? []).map(c => `<i class="${c.is}" title="${states[c.is]}">${escape(c.text).replace(/^(.*) (#\d+)$/, '<b>$1</b> $2')}</i>`).join('');
  const about = s.about ? escape(s.about) : [roles[s.role], terms && !['down', 'member', 'spare'].includes(s.role) && `<span>term ${s.term}</span>`].filter(Boolean).join(' <span>·</span> ');
  return `<div class="card ${s.role} n${s.n}"><h2>node ${s.n}</h2><small>${about || '&nbsp;'}</small><p class="big ${s.value.length > 7 ? 'long' : ''}">${['down', 'spare'].includes(s.role) ? '–' : escape(s.value || '–')}</p>
    ${s.role === 'member' ? `<p class="log">${s.value === '1' ? 'partition' : 'partitions'}</p>` : `<p class="log" aria-label="newest log entries">${cells || (s.role === 'down' ? 'disk: empty' : 'log: empty')}</p>`}
    ${onBreak ? `<button data-break="${s.n}" aria-label="Break something at node ${s.n}">break…</button>` : ''}</div>`;
}

function play() {
  if (step === story.steps.length - 1) go(0);
  playing = true;
  // As long as it takes to read the sentence.
  const pace = () => (900 + $('sentence').firstChild.textContent.length * 24) * (options.fast ? .7 : 1) / speeds[speed];
  const on = () => { go(step + 1); if (playing) timer = setTimeout(on, pace()); };
  timer = setTimeout(on, pace());
  button();
}

export function pause() {
  playing = false;
  clearTimeout(timer);
  button();
}

function button() {
  $('play').innerHTML = `<svg viewBox="0 0 20 20"><path d="${playing ? 'M5 4h4v12H5zM11 4h4v12h-4z' : 'M5 3l12 7l-12 7z'}"/></svg>`;
  $('play').setAttribute('aria-label', playing ? 'Pause' : 'Play');
  $('play').title = `${playing ? 'Pause' : 'Play'} (space)`;
}

// Controls.
$('keys').onclick = e => { if (e.target.dataset.key !== undefined) follow(e.target.dataset.key); };
const then = f => () => { pause(); f(); };
$('play').onclick = () => playing ? pause() : play();
$('back').onclick = then(() => go(step - 1));
$('next').onclick = then(() => go(step + 1));
$('slider').oninput = e => { pause(); go(Number(e.target.value)); };
$('speed').onclick = () => { speed = (speed + 1) % speeds.length; $('speed').textContent = { 1: '1×', 2: '2×', .5: '½×' }[speeds[speed]]; };
$('all').onchange = () => { if (options.recorded) replace(options.order); else if (story) { paint(); go(step); } };
$('result').onclick = () => ($('verdict') ?? $('notes')).scrollIntoView({ behavior: calm ? 'auto' : 'smooth', block: 'start' });
$('scroll').onscroll = () => diagram?.render($('scroll').scrollTop, $('scroll').clientHeight);

// Pointing at an event explains it, and pointing elsewhere shows the sentence of that part. A click goes there.
const pointed = e => diagram && step >= 0 ? diagram.stepAt(e.clientY - $('diagram').getBoundingClientRect().top) : -1;
$('diagram').onpointermove = e => {
  if (playing || e.pointerType === 'touch') return;
  const i = pointed(e);
  diagram?.cover(diagram.hover, i <= step ? i : -1);
  const event = e.target.closest('[data-says]');
  if (event) $('sentence').innerHTML = `<p>${escape(event.dataset.says)}</p>`;
  else if (i >= 0 && i <= step) say(i);
};
$('diagram').onpointerleave = () => { if (diagram && step >= 0 && !playing) { diagram.cover(diagram.hover, -1); say(step); } };
$('diagram').onclick = e => {
  const i = pointed(e), node = onBreak && diagram?.nodeAt(e.clientX - $('diagram').getBoundingClientRect().left);
  if (node) breakAt(node, i);
  else if (i >= 0) { pause(); go(i); }
};
const breakable = e => Number(e.target.closest('.card')?.querySelector('[data-break]')?.dataset.break);
$('cards').onpointerdown = e => { if (breakable(e)) pause(); }; // or else the next step may replace the button during the click
$('cards').onclick = e => { if (breakable(e)) breakAt(breakable(e), step); };

// breakAt offers a fault that begins just before a step.
function breakAt(node, i) {
  pause();
  onBreak(node, Math.max(0, Math.floor(story.steps[i]?.t ?? 0) - 1));
}

addEventListener('keydown', e => {
  if (step < 0 || $('menu').open || e.target.matches('input, textarea, select') || e.ctrlKey || e.metaKey || e.altKey) return;
  if (e.key === 'ArrowRight') $('next').click();
  else if (e.key === 'ArrowLeft') $('back').click();
  else if (e.key === ' ' && !e.target.matches('button, a, summary')) { e.preventDefault(); $('play').click(); }
});

let width;
new ResizeObserver(([{ contentRect: r }]) => {
  if (story && r.width && r.width !== width) { paint(); if (step >= 0) go(step); }
  width = r.width;
}).observe($('scroll'));
