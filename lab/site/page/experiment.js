// Renders the notes panel of a guided experiment. The user first answers a question and watches a
// run. The panel then shows the verdict and a table of variations, which fills in as the user runs
// each cell.

import * as address from './address.js';
import * as stage from './stage.js';
import { $, setHTML } from './dom.js';
import { download, errorMessage, progressBar } from './loading.js';
import { loadSimulator, run } from './runs.js';
import { escape, link, rich } from './text.js';
import { saveResult, savedResults } from './progress.js';

// These strings must match the experiments.Tag constants in the Go code.
const defaultTag = "VegaDB's default";
const unsafeTag = 'safeguard off';
// The experiment, along with the recording of its first run and the number of experiments.
let exp;
// The table cell whose run is shown, as [row, column], or undefined while the question is open.
let selectedCell;
// The answer that the user has picked. It is set only for the run that the question starts.
let guess;
// The selected cell's story, once it has been watched to its end.
let story;
// The address of the selected cell's run in free play.
let editPath;
// The error that prevented the selected cell from running.
let failure;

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

const isOpen = () => $('notes').querySelector(`[data-experiment="${exp?.number}"]`) !== null;

// Shows an experiment in the state that the parameters describe. count is the number of
// experiments.
export async function open(number, count, params, signal) {
  const wasOpen = isOpen() && exp.number === number;
  if (exp?.number !== number) {
    // Without its recording, the first run is simulated like the others.
    const [definition, recording] = await Promise.all([
      download(`experiment-${number}.json`),
      download(`recording-${number}.json`).catch(() => null),
    ]);
    signal.throwIfAborted();
    exp = { ...definition, recording, count };
  }
  const previous = wasOpen && story;
  guess = exp.options[params.guess - 1];
  selectedCell = guess ? [0, 0] : cells().find((cell) => cellName(cell) === params.cell);
  if (!selectedCell && (params.guess || params.cell)) {
    throw Error(`Experiment ${number} does not have the run that this link selects.`);
  }
  story = undefined;
  failure = undefined;
  document.title = `${exp.title} · VegaDB laboratory`;
  render();
  if (!wasOpen || !selectedCell) stage.clear(initialState(exp.recording), exp.hello);
  loadSimulator();
  prepare(selectedCell ? play(previous, signal) : undefined, signal);
}

// Simulates all cells while the user is reading, once the selected run has started. They run one at
// a time, so that a click does not have to wait for all of them.
async function prepare(started, signal) {
  await started;
  try {
    for (const cell of cells()) await run(orderOf(cell), signal);
  } catch {
    // The user has moved on, or will see the error after selecting the cell.
  }
}

// Plays the selected cell, starting where its captions differ from the previous story, if any.
async function play(previous, signal) {
  const order = orderOf(selectedCell);
  const firstDifference = ({ steps }) =>
    steps.findIndex((step, i) => step.text !== previous.steps[i]?.text);
  try {
    const path = await address.pathOf(order);
    signal.throwIfAborted();
    editPath = path;
    const options = {
      order,
      recording: String(selectedCell) === '0,0' ? exp.recording : undefined,
      firstStep: (next) => (previous ? Math.max(0, firstDifference(next)) : 0),
      note: 'This is where the run differs from the previous one:',
      fast: !guess,
      onEnd,
    };
    await stage.show(options, signal);
  } catch (error) {
    if (signal.aborted) return;
    stage.clear(initialState(exp.recording), 'This run could not be simulated.');
    failure = error;
    render();
    $('failure').scrollIntoView({ block: 'nearest' });
  }
}

function onEnd(finished) {
  story = finished;
  saveResult(exp.number, selectedCell, story.found);
  const questionHadFocus = document.activeElement.matches('[data-guess]');
  stage.keepInView(render);
  if (questionHadFocus) $('cell-1,1').focus({ preventScroll: true });
}

// Updates the table after the saved results have changed, if an experiment is on the screen.
export function showProgress() {
  if (isOpen()) stage.keepInView(render);
}

const finding = ([r, c]) => exp.findings[r][c];
const orderOf = ([r, c]) => exp.orders[r][c];
const cells = () => exp.rows.flatMap((_, r) => exp.cols.map((_, c) => [r, c]));
// Returns the name of a cell in the address, which counts from 1.
const cellName = ([r, c]) => `${r + 1},${c + 1}`;

function render() {
  const found = savedResults(exp.number);
  const allFound = cells().every((cell) => cell in found);
  // The table replaces the question when the first run has finished.
  const asking = !selectedCell || (guess && !story);
  setHTML(
    $('notes'),
    `<p class="eyebrow" data-experiment="${exp.number}">Experiment ${exp.number} of ${exp.count}
      · ${escape(exp.topic)}</p>
    <h1 id="title" tabindex="-1">${escape(exp.title)}</h1>
    <p>${rich(exp.intro)}</p>
    ${exp.suppose && asking ? `<p class="suppose">${rich(exp.suppose)}</p>` : ''}
    ${asking ? question() : verdictBox() + variationTable(found)}
    ${failure ? `<p id="failure" role="alert">${errorMessage(failure)}</p>` : ''}
    ${allFound && story ? `<div class="moral"><p>${rich(exp.moral)}</p></div>` : ''}
    ${story ? sources() + exercises(exp.paper) + transcript() + nextLinks(allFound) : ''}`,
  );
}

$('notes').addEventListener('click', ({ target }) => {
  const picked = target.closest('button')?.dataset ?? {};
  if (picked.cell) {
    address.go(exp.number, { cell: picked.cell, all: stage.showsAll() });
  } else if (picked.guess && !guess) {
    address.go(exp.number, { guess: exp.options.indexOf(picked.guess) + 1 });
  }
});

function question() {
  // A guess is final. Unlike disabled, aria-disabled lets its button keep the keyboard focus.
  const final = guess ? 'aria-disabled="true" data-plays' : '';
  const buttons = exp.options.map(
    (option, i) => `<button id="guess-${i}" data-guess="${escape(option)}"
    aria-pressed="${guess === option}" ${final}>${escape(option)}</button>`,
  );
  const hint =
    guess === undefined ? 'Make a guess, then watch what happens.' : 'Watch what happens.';
  return `<fieldset class="guess"><legend>${escape(exp.question)}</legend>
    ${buttons.join('')}
    <p class="hint">${hint}</p></fieldset>`;
}

function verdictBox() {
  const tone = story && !guessedWrong() ? finding(selectedCell).tone : '';
  const content = story
    ? verdict()
    : `<h2>What happens now?</h2>
      <p>Every run in the table uses the same seed. What do you expect?</p>${progressBar()}`;
  return `<div id="verdict" class="${tone}" aria-live="polite">${content}</div>`;
}

const transcript = () => `<details id="transcript"><summary>Transcript of this run</summary>
  <ol>${story.steps.map((step) => `<li>${rich(step.text)}</li>`).join('')}</ol></details>`;

function nextLinks(highlightNext) {
  const [path, text] =
    exp.number < exp.count ? [exp.number + 1, 'Next experiment'] : ['free', 'Free play'];
  const edit = `<a id="own" href="${address.format(editPath)}">Edit this run</a>`;
  return `<p class="ways">${story.ring ? '' : edit}
    <a class="${highlightNext ? 'on' : ''}" href="${address.format(path)}">${text} →</a></p>`;
}

// After a wrong guess, the first verdict is shown without color, because green would suggest that
// the guess was correct.
const guessedWrong = () => guess && guess !== exp.answer;

function verdict() {
  const { title, text } = finding(selectedCell);
  let feedback = '';
  if (guess) {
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
  return `${feedback}${caveat}<h2>${rich(title)}</h2><p>${rich(text)}</p>${checker(story)}`;
}

// Renders the checker's verdict, including the shortest history that demonstrates a violation.
export function checker({ verdict, ring }) {
  const { note, history, start, broken } = verdict;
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
  return `<div class="judge"><p><b>${ring ? 'Shares' : 'Checker'}:</b> ${details}</div>`;
}

function tag(text) {
  const tone = { [defaultTag]: 'good', [unsafeTag]: 'bad' }[text] ?? '';
  return text ? `<small class="tag ${tone}">${escape(text)}</small>` : '';
}

// Renders the table of variations. found maps each cell that the user has run to its result.
function variationTable(found) {
  const cell = (row, column) => {
    const outcome = [row, column] in found && finding([row, column]);
    const result = outcome ? String(found[[row, column]]) : '?';
    const classes = `${outcome ? outcome.tone : ''} ${result.length > 6 ? 'long' : ''}`;
    const pressed = row === selectedCell[0] && column === selectedCell[1];
    const note = outcome ? escape(outcome.note) : 'run';
    const name = cellName([row, column]);
    return `<td><button id="cell-${name}" data-cell="${name}" class="${classes}"
      aria-pressed="${pressed}" ${pressed ? 'data-plays' : ''}
      >${escape(result)}<small>${note}</small></button></td>`;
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
  return `<details id="exercises"><summary>Background and exercises</summary>
    ${paper.behind.map((text) => `<p>${rich(text)}</p>`).join('')}
    <ol>${mutants.join('')}${puzzles.join('')}</ol></details>`;
}
