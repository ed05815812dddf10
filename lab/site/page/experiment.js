// An experiment's notes: the question, the verdict, and the table of dials that fills up.
import * as stage from './stage.js';
import { bar } from './loading.js';
import { figures, load, pack, run } from './runs.js';
import { escape, link, plain, rich } from './text.js';
import { remember, remembered } from './progress.js';

const notes = document.getElementById('notes');
const product = "VegaDB's default", unsafe = 'safeguard off'; // see experiments.Tag
let exp, first, story, dial, guess, opened, done, shown;

// opening is a story before anything happens.
const opening = s => s && { ...s, arrows: [], marks: [], spans: [], steps: [], keys: [], states: s.states.filter(a => a === s.states.find(b => b.n === a.n)) };

export async function open(number) {
  const visit = stage.visit;
  notes.innerHTML = '';
  const get = name => fetch(`${name}-${number}.json`).then(answer => answer.ok ? answer.json() : null);
  const asked = get('experiment'), recording = get('recording').catch(() => null), experiment = await asked;
  if (visit !== stage.visit) return;
  if (!experiment) throw Error(`There is no experiment ${number}.`);
  [exp, first, story, dial, guess, opened, done, shown] = [experiment, recording, undefined, [0, 0], undefined, false, false, undefined];
  document.title = `${exp.title} · VegaDB laboratory`;
  write();
  figures.asked = Math.round(performance.now());
  const recorded = await recording; // before start() gets it
  if (visit !== stage.visit) return;
  stage.clear(opening(recorded), exp.hello);
  load();
  for (const [r, c] of cells().slice(1)) { // while the reader thinks; one at a time, so that a click need not wait for all
    if (visit === stage.visit) await run(exp.orders[r][c]).catch(() => {});
  }
}

const finding = ([r, c]) => exp.findings[r][c];
const cells = () => exp.rows.flatMap((_, r) => exp.cols.map((_, c) => [r, c]));

function write() {
  const focus = document.activeElement?.dataset;
  const found = remembered(exp.number), all = cells().every(d => d in found);
  notes.innerHTML = `
    <p class="eyebrow">Experiment ${exp.number} of 13 · ${escape(exp.topic)}</p>
    <h1>${escape(exp.title)}</h1>
    <p>${rich(exp.intro)}</p>
    ${exp.suppose && !opened ? `<p class="suppose">${rich(exp.suppose)}</p>` : ''}
    ${opened ? `<div id="verdict" class="${done && !guessedWrong() ? finding(dial).tone : ''}" aria-live="polite">${done ? verdict() : `<h2>And now?</h2><p>Same seed, one change. What do you expect?</p>${bar()}`}</div>${dials(found)}` : question()}
    ${all && done ? `<div class="moral"><p>${rich(exp.moral)}</p></div>` : ''}
    ${done ? sources() + exercises(exp.paper) : ''}
    ${done ? `<details><summary>What happened, as text</summary><ol>${story.steps.map(s => `<li>${rich(s.text)}</li>`).join('')}</ol></details>` : ''}
    ${done ? `<p class="ways"><a id="own" ${story.ring ? 'hidden' : ''}>Change this run yourself</a> ${exp.number < 13 ? `<a class="${all ? 'on' : ''}" href="#/${exp.number + 1}">Next experiment →</a>` : ''}</p>` : ''}`;
  for (const b of notes.querySelectorAll('[data-guess]')) b.onclick = () => { guess = b.dataset.guess; start(); };
  for (const b of notes.querySelectorAll('[data-dial]')) b.onclick = () => { dial = JSON.parse(b.dataset.dial); start(); };
  // The button that had the focus is a new one now. After the question comes the table.
  const again = focus?.dial ? `[data-dial="${focus.dial}"]` : focus?.guess && (opened ? '[data-dial]' : `[data-guess="${CSS.escape(focus.guess)}"]`);
  if (again) notes.querySelector(again)?.focus({ preventScroll: true });
}

const question = () => `<fieldset class="guess"><legend>${escape(exp.question)}</legend>
  ${exp.options.map(v => `<button data-guess="${escape(v)}" aria-pressed="${guess === v}">${escape(v)}</button>`).join('')}
  <p class="hint">${guess === undefined ? 'Guess first. Then watch what happens.' : 'Watch what happens.'}</p></fieldset>`;

// After a wrong guess, the first verdict has no colour of its own: green would look like praise.
const guessedWrong = () => shown === 1 && guess !== exp.answer;

function verdict() {
  const f = finding(dial), v = story.verdict;
  const said = shown !== 1 ? '' : guessedWrong()
    ? `<p class="said wrong">✗ You said: ${escape(guess)}. <b>The answer is: ${escape(exp.answer)}.</b></p>`
    : `<p class="said right">✓ You said: ${escape(guess)}. <b>Right!</b></p>`;
  const mine = exp.tags?.[dial[0]], other = mine && mine !== product ? `<p class="said">This run is not VegaDB's default${mine === unsafe ? ': a safeguard is off' : ''}.</p>` : '';
  return `${said}${other}<h2>${rich(f.title)}</h2><p>${rich(f.text)}</p>${checker(v)}`;
}

// checker shows the verdict with the smallest history that proves it.
export const checker = v => `<div class="judge"><p><b>${v.note ? 'Shares' : 'The checker'}:</b> ${v.history?.length ? `no order of events explains this.</p>
    <ol class="history"><li>before: ${escape(v.start)}</li>${v.history.map(h => `<li>${escape(h)}</li>`).join('')}</ol>`
  : v.broken?.length ? `${escape(v.broken[0])}.</p>` : `${escape(v.note ?? 'no promise was broken.')}</p>`}</div>`;

const tag = text => text ? `<small class="tag ${{ [product]: 'good', [unsafe]: 'bad' }[text] ?? ''}">${escape(text)}</small>` : '';

function dials(found) {
  return `<table class="dials"><caption>Turn one dial. All else stays the same.</caption>
    <tr><td>${escape(exp.corner)}</td>${exp.cols.map(t => `<th scope="col">${escape(t)}</th>`).join('')}</tr>
    ${exp.rows.map((t, r) => `<tr><th scope="row">${rich(t)}${tag(exp.tags?.[r])}</th>${exp.cols.map((_, c) => {
      const f = [r, c] in found && finding([r, c]);
      return `<td><button data-dial="[${r},${c}]" class="${f ? f.tone : ''} ${f && found[[r, c]].length > 6 ? 'long' : ''}" aria-pressed="${r === dial[0] && c === dial[1]}">${f ? escape(found[[r, c]]) : '?'}<small>${f ? escape(f.note) : 'run'}</small></button></td>`;
    }).join('')}</tr>`).join('')}</table>`;
}

const sources = () => `<ul class="links">
  ${exp.code.map(s => `<li>${link(`${s.file}#${s.func}`, `<code>${escape(s.func)}</code>`)} ${escape(s.does)}</li>`).join('')}
  ${exp.read.map(l => `<li>${link(l.to, escape(l.text))}</li>`).join('')}</ul>`;

const exercises = p => `<details><summary>More about this, and exercises</summary>${p.behind.map(t => `<p>${rich(t)}</p>`).join('')}<ol>
  ${(p.mutants ?? []).map(name => `<li>Put ${link(`sim/mutants/patches/${name}.patch`, 'a known bug')} into the product, and explain the message of the test that notices:
    <code>go run ./sim/mutants/run -v ${escape(name)}</code></li>`).join('')}
  ${p.puzzles.map(t => `<li>${rich(t)}</li>`).join('')}</ol></details>`;

// start runs the cell of the present dial, and plays it from where it differs from what was seen last.
async function start() {
  const visit = stage.visit, before = shown && story, asked = performance.now(), now = dial, order = exp.orders[dial[0]][dial[1]];
  const stale = () => visit !== stage.visit || dial !== now;
  done = false;
  write();
  const recording = await first, recorded = String(now) === '0,0' && recording;
  if (stale()) return;
  try {
    const of = recorded || await stage.simulate(order);
    if (stale()) return;
    story = of;
  } catch (error) {
    if (!stale()) (notes.querySelector('#verdict') ?? notes).insertAdjacentHTML('beforeend', `<p class="error" role="alert">${escape(error.message)}</p>`);
    return;
  }
  figures.drawn = Math.round(performance.now() - asked);
  const from = before ? Math.max(0, story.steps.findIndex((s, i) => s.text !== before.steps[i]?.text)) : 0;
  figures.shows = `${exp.number}/${dial}`;
  stage.show(story, { order, recorded: !!recorded, from, note: 'Up to here, all went as before. Now:', fast: opened, onEnd: () => stale() || end() });
}

function end() {
  done = opened = true;
  shown = (shown ?? 0) + 1;
  remember(exp.number, dial, story.found);
  stage.keepInView(write);
  const own = notes.querySelector('#own');
  pack(exp.orders[dial[0]][dial[1]]).then(order => { own.href = `#/s/${order}`; });
  figures.story = story;
  figures.ended = { number: exp.number, dial: String(dial), found: story.found, legal: story.verdict.legal, hash: story.hash, title: plain(finding(dial).title) };
}
