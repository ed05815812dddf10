// Renders the notes panel of a guided experiment. The user first answers a question and watches a
// run. The panel then shows the verdict and a table of variations, which fills in as the user runs
// each cell.

import * as stage from './stage.js';
import { progressBar } from './loading.js';
import { testState, loadSimulator, pack, run } from './runs.js';
import { escape, link, plain, rich } from './text.js';
import { saveResult, savedResults } from './progress.js';

const notes = document.getElementById('notes');
// These strings must match the experiments.Tag constants in the Go code.
const defaultTag = "VegaDB's default";
const unsafeTag = 'safeguard off';
let exp;
// A promise for the prerecorded run of the first cell.
let firstRecording;
let story;
// The selected table cell, as [row, column].
let selectedCell;
let guess;
// Whether the table is visible. It appears after the first run has finished.
let tableVisible;
// Whether the current run has played to its end.
let done;
// The number of runs that have played to their end.
let finishedRuns;

// Returns a copy of a story that contains only its initial state.
const initialState = (s) =>
  s && {
    ...s,
    arrows: [],
    marks: [],
    spans: [],
    steps: [],
    keys: [],
    states: s.states.filter((a) => a === s.states.find((b) => b.n === a.n)),
  };

export async function open(number) {
  const visit = stage.visit;
  notes.innerHTML = '';
  const get = (name) =>
    fetch(`${name}-${number}.json`).then((response) => (response.ok ? response.json() : null));
  const request = get('experiment');
  const recording = get('recording').catch(() => null);
  const experiment = await request;
  if (visit !== stage.visit) return;
  if (!experiment) throw Error(`Experiment ${number} does not exist.`);
  exp = experiment;
  firstRecording = recording;
  story = undefined;
  selectedCell = [0, 0];
  guess = undefined;
  tableVisible = false;
  done = false;
  finishedRuns = undefined;
  document.title = `${exp.title} · VegaDB laboratory`;
  render();
  testState.asked = Math.round(performance.now());
  // This await resumes before the one in start(), so the stage is cleared before a run is shown.
  const recorded = await recording;
  if (visit !== stage.visit) return;
  stage.clear(initialState(recorded), exp.hello);
  loadSimulator();
  // Simulate the remaining cells while the user considers the question. They run one at a time, so
  // that a click does not have to wait for all of them.
  for (const [r, c] of cells().slice(1)) {
    if (visit === stage.visit) await run(exp.orders[r][c]).catch(() => {});
  }
}

const finding = ([r, c]) => exp.findings[r][c];
const cells = () => exp.rows.flatMap((_, r) => exp.cols.map((_, c) => [r, c]));

function render() {
  const focus = document.activeElement?.dataset;
  const found = savedResults(exp.number);
  const allFound = cells().every((d) => d in found);
  notes.innerHTML = `
    <p class="eyebrow">Experiment ${exp.number} of 14 · ${escape(exp.topic)}</p>
    <h1>${escape(exp.title)}</h1>
    <p>${rich(exp.intro)}</p>
    ${exp.suppose && !tableVisible ? `<p class="suppose">${rich(exp.suppose)}</p>` : ''}
    ${tableVisible ? verdictBox() + variationTable(found) : question()}
    ${allFound && done ? `<div class="moral"><p>${rich(exp.moral)}</p></div>` : ''}
    ${done ? sources() + exercises(exp.paper) + transcript() + nextLinks(allFound) : ''}`;
  for (const button of notes.querySelectorAll('[data-guess]')) {
    button.onclick = () => {
      guess = button.dataset.guess;
      start();
    };
  }
  for (const button of notes.querySelectorAll('[data-dial]')) {
    button.onclick = () => {
      selectedCell = JSON.parse(button.dataset.dial);
      start();
    };
  }
  // Rendering replaced the focused button, so restore the focus. If the question is gone, move the
  // focus to the table.
  const focusSelector = focus?.dial
    ? `[data-dial="${focus.dial}"]`
    : focus?.guess && (tableVisible ? '[data-dial]' : `[data-guess="${CSS.escape(focus.guess)}"]`);
  if (focusSelector) notes.querySelector(focusSelector)?.focus({ preventScroll: true });
}

function question() {
  const buttons = exp.options.map(
    (option) => `<button data-guess="${escape(option)}"
    aria-pressed="${guess === option}">${escape(option)}</button>`,
  );
  const hint =
    guess === undefined ? 'Make a guess, then watch what happens.' : 'Watch what happens.';
  return `<fieldset class="guess"><legend>${escape(exp.question)}</legend>
    ${buttons.join('')}
    <p class="hint">${hint}</p></fieldset>`;
}

function verdictBox() {
  const tone = done && !guessedWrong() ? finding(selectedCell).tone : '';
  const content = done
    ? verdict()
    : `<h2>What happens now?</h2>
      <p>This run uses the same seed with one change. What do you expect?</p>${progressBar()}`;
  return `<div id="verdict" class="${tone}" aria-live="polite">${content}</div>`;
}

const transcript = () => `<details><summary>Transcript of this run</summary>
  <ol>${story.steps.map((step) => `<li>${rich(step.text)}</li>`).join('')}</ol></details>`;

function nextLinks(highlightNext) {
  const next = `<a class="${highlightNext ? 'on' : ''}"
    href="#/${exp.number + 1}">Next experiment →</a>`;
  return `<p class="ways"><a id="own" ${story.ring ? 'hidden' : ''}>Edit this run</a>
    ${exp.number < 14 ? next : ''}</p>`;
}

// After a wrong guess, the first verdict is shown without color, because green would suggest that
// the guess was correct.
const guessedWrong = () => finishedRuns === 1 && guess !== exp.answer;

function verdict() {
  const { title, text } = finding(selectedCell);
  let feedback = '';
  if (finishedRuns === 1) {
    feedback = guessedWrong()
      ? `<p class="said wrong">✗ You guessed: ${escape(guess)}.
        <b>The answer is: ${escape(exp.answer)}.</b></p>`
      : `<p class="said right">✓ You guessed: ${escape(guess)}. <b>Right!</b></p>`;
  }
  const rowTag = exp.tags?.[selectedCell[0]];
  let caveat = '';
  if (rowTag && rowTag !== defaultTag) {
    const reason = rowTag === unsafeTag ? ' because a safeguard is disabled' : '';
    caveat = `<p class="said">This run differs from VegaDB's default behavior${reason}.</p>`;
  }
  return `${feedback}${caveat}<h2>${rich(title)}</h2><p>${rich(text)}</p>${checker(story.verdict)}`;
}

// Renders the checker's verdict, including the shortest history that demonstrates a violation.
export function checker({ note, history, start, broken }) {
  let details;
  if (history?.length) {
    const operations = history.map((operation) => `<li>${escape(operation)}</li>`).join('');
    details = `no valid order of operations explains this history.</p>
      <ol class="history"><li>initial state: ${escape(start)}</li>${operations}</ol>`;
  } else if (broken?.length) {
    details = `${escape(broken[0])}.</p>`;
  } else {
    details = `${escape(note ?? 'no guarantee was violated.')}</p>`;
  }
  return `<div class="judge"><p><b>${note ? 'Shares' : 'Checker'}:</b> ${details}</div>`;
}

function tag(text) {
  const tone = { [defaultTag]: 'good', [unsafeTag]: 'bad' }[text] ?? '';
  return text ? `<small class="tag ${tone}">${escape(text)}</small>` : '';
}

// Renders the table of variations. found maps each cell that the user has run to its result.
function variationTable(found) {
  const cell = (row, column) => {
    const outcome = [row, column] in found && finding([row, column]);
    const result = outcome ? found[[row, column]] : '?';
    const classes = `${outcome ? outcome.tone : ''} ${result.length > 6 ? 'long' : ''}`;
    const pressed = row === selectedCell[0] && column === selectedCell[1];
    const note = outcome ? escape(outcome.note) : 'run';
    return `<td><button data-dial="[${row},${column}]" class="${classes}"
      aria-pressed="${pressed}">${escape(result)}<small>${note}</small></button></td>`;
  };
  const headers = exp.cols.map((label) => `<th scope="col">${escape(label)}</th>`);
  const rows = exp.rows.map(
    (label, row) => `<tr>
      <th scope="row">${rich(label)}${tag(exp.tags?.[row])}</th>
      ${exp.cols.map((_, column) => cell(row, column)).join('')}</tr>`,
  );
  return `<table class="dials"><caption>Change one setting and keep the rest the same.</caption>
    <tr><td>${escape(exp.corner)}</td>${headers.join('')}</tr>
    ${rows.join('')}</table>`;
}

function sources() {
  const code = exp.code.map(
    ({ file, func, does }) =>
      `<li>${link(`${file}#${func}`, `<code>${escape(func)}</code>`)} ${escape(does)}</li>`,
  );
  const reading = exp.read.map(({ to, text }) => `<li>${link(to, escape(text))}</li>`);
  return `<ul class="links">${code.join('')}${reading.join('')}</ul>`;
}

function exercises(paper) {
  const mutants = (paper.mutants ?? []).map(
    (name) => `<li>
      Inject ${link(`sim/mutants/patches/${name}.patch`, 'a known bug')} into VegaDB, and explain
      the failure message of the test that detects it:
      <code>go run ./sim/mutants/run -v ${escape(name)}</code></li>`,
  );
  const puzzles = paper.puzzles.map((text) => `<li>${rich(text)}</li>`);
  return `<details><summary>Background and exercises</summary>
    ${paper.behind.map((text) => `<p>${rich(text)}</p>`).join('')}
    <ol>${mutants.join('')}${puzzles.join('')}</ol></details>`;
}

// Runs the selected cell, and starts playback at the first step that differs from the previous run.
async function start() {
  const visit = stage.visit;
  const previous = finishedRuns && story;
  const startTime = performance.now();
  const cell = selectedCell;
  const order = exp.orders[selectedCell[0]][selectedCell[1]];
  const stale = () => visit !== stage.visit || selectedCell !== cell;
  done = false;
  render();
  const recording = await firstRecording;
  const recorded = String(cell) === '0,0' && recording;
  if (stale()) return;
  try {
    const result = recorded || (await stage.simulate(order));
    if (stale()) return;
    story = result;
  } catch (error) {
    if (!stale()) {
      (notes.querySelector('#verdict') ?? notes).insertAdjacentHTML(
        'beforeend',
        `<p class="error" role="alert">${escape(error.message)}</p>`,
      );
    }
    return;
  }
  testState.drawn = Math.round(performance.now() - startTime);
  const from = previous
    ? Math.max(
        0,
        story.steps.findIndex((s, i) => s.text !== previous.steps[i]?.text),
      )
    : 0;
  testState.shows = `${exp.number}/${selectedCell}`;
  stage.show(story, {
    order,
    recorded: !!recorded,
    from,
    note: 'This is where the run differs from the previous one:',
    fast: tableVisible,
    onEnd: () => stale() || onRunFinished(),
  });
}

function onRunFinished() {
  done = tableVisible = true;
  finishedRuns = (finishedRuns ?? 0) + 1;
  saveResult(exp.number, selectedCell, story.found);
  stage.keepInView(render);
  const editLink = notes.querySelector('#own');
  pack(exp.orders[selectedCell[0]][selectedCell[1]]).then((order) => {
    editLink.href = `#/s/${order}`;
  });
  testState.story = story;
  testState.ended = {
    number: exp.number,
    dial: String(selectedCell),
    found: story.found,
    legal: story.verdict.legal,
    hash: story.hash,
    title: plain(finding(selectedCell).title),
  };
}
