// The Commands page, which provides a command line for Redis commands. The node enforces the user's
// permissions, so the page does not check them.

import { confirmAction } from './dialog.js';
import { h, setChildren } from './dom.js';
import { call, record } from './redis.js';
import { post, postChange } from './server.js';
import { state } from './state.js';

const output = h('ol', { class: 'output', 'aria-live': 'polite' });
// A text area keeps the line breaks of pasted text, which an input element would remove.
const input = h('textarea', {
  rows: 1,
  enterkeyhint: 'send',
  'aria-label': 'Command',
  placeholder: 'GET key',
  autocomplete: 'off',
  autocapitalize: 'off',
  spellcheck: 'false',
});

const maxLines = 100;
const maxHistory = 100;
let commandHistory;
const hint = h('p', { class: 'hint none' });
const docs = new Map();
let historyIndex;
// Resolves once everything that the user has entered so far has been executed.
let queue = Promise.resolve();
let names = [];

export function open(page) {
  if (!page.firstChild) {
    // session.js clears this storage when the user changes.
    commandHistory = JSON.parse(sessionStorage.getItem('commands') ?? '[]');
    historyIndex = commandHistory.length;
    setChildren(
      page,
      h(
        'div',
        { class: 'bar' },
        h('h1', {}, 'Commands'),
        h(
          'p',
          { class: 'none' },
          'Press Tab to complete a command and ↑ or ↓ for history. Type help to list all commands.',
        ),
      ),
      h(
        'div',
        { class: 'card terminal' },
        output,
        hint,
        h('div', { class: 'prompt' }, h('span', { 'aria-hidden': 'true' }, '›'), input),
      ),
    );
    if (state.live.rights.read) {
      call(0, 'COMMAND', 'LIST').then(
        (list) => {
          names = list.map((name) => name.replace('|', ' ')).sort();
        },
        () => {},
      );
    }
    input.addEventListener('input', inputChanged);
    input.addEventListener('keydown', onKey);
    // Unlike a key event, this also covers the Enter key of a phone's keyboard.
    input.addEventListener('beforeinput', (e) => {
      if (e.inputType !== 'insertLineBreak') return;
      e.preventDefault();
      submit();
    });
  }
  input.focus();
}

function setInput(text) {
  input.value = text;
  inputChanged();
}

function inputChanged() {
  input.rows = Math.min(input.value.split('\n').length, 8);
  updateHint();
}

function onKey(e) {
  if (e.isComposing) return;
  if (e.key === 'Tab' && !e.shiftKey && complete()) e.preventDefault();
  const step = { ArrowUp: -1, ArrowDown: 1 }[e.key];
  if (!step || input.rows > 1) return;
  e.preventDefault();
  historyIndex = Math.min(Math.max(historyIndex + step, 0), commandHistory.length);
  setInput(commandHistory[historyIndex] ?? '');
}

const matches = () =>
  input.value ? names.filter((name) => name.startsWith(input.value.toLowerCase())) : [];

// Extends the input to the longest common prefix of the matching command names. Returns whether any
// characters were added.
function complete() {
  const found = matches();
  let common = found[0] ?? '';
  while (!found.every((name) => name.startsWith(common))) common = common.slice(0, -1);
  if (common.length <= input.value.length) return false;
  setInput(common.toUpperCase() + (found.length === 1 ? ' ' : ''));
  return true;
}

// Formats an argument from a COMMAND DOCS reply in the notation that the Redis documentation uses.
function syntax(fields) {
  const { name, type, token, flags = [], arguments: parts = [] } = record(fields);
  const inner =
    type === 'pure-token'
      ? ''
      : parts.length
        ? parts.map(syntax).join(type === 'oneof' ? ' | ' : ' ')
        : name;
  const text = [token, inner, flags.includes('multiple') && '…'].filter(Boolean).join(' ');
  return flags.includes('optional') ? `[${text}]` : type === 'oneof' ? `<${text}>` : text;
}

const commandNameIn = (text) => names.findLast((n) => `${text.toLowerCase()} `.startsWith(`${n} `));

async function describe(name) {
  if (!docs.has(name)) {
    docs.set(
      name,
      call(0, 'COMMAND', 'DOCS', name.replace(' ', '|')).then(
        (reply) => record(reply[1] ?? []),
        () => ({}),
      ),
    );
  }
  const { summary = '', arguments: parts = [] } = await docs.get(name);
  return { usage: [name.toUpperCase(), ...parts.map(syntax)].join(' '), summary };
}

// Shows the syntax of the command being typed, or the command names that start with the input.
async function updateHint() {
  const typed = input.value;
  const name = commandNameIn(typed);
  hint.textContent = matches().slice(0, 12).join('  ').toUpperCase();
  if (!name) return;
  const { usage, summary } = await describe(name);
  if (input.value === typed) setChildren(hint, h('b', {}, usage), ` ${summary}`);
}

// Handles input such as "help hset" in the same way as the command-line shell. If the topic is not
// a known command, it lists all commands.
async function help(topic) {
  if (!names.length) throw new Error('the list of commands is not available to you');
  const name = commandNameIn(topic);
  if (!name) {
    return {
      text: `Type help COMMAND for details on any of these commands:\n${names
        .filter((n) => !n.includes(' '))
        .join(' ')
        .toUpperCase()}`,
    };
  }
  const { usage, summary } = await describe(name);
  return { text: `${usage}\n    ${summary}` };
}

function submit() {
  const text = input.value;
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter(Boolean);
  if (!lines.length) return;
  setInput('');
  queue = queue
    .then(() => execute(lines))
    .catch((error) => {
      print(`Nothing was executed: ${error.message}`);
      if (!input.value) setInput(text);
    });
}

// Executes the lines in order, until one fails. If a line is known to be invalid, it throws an error
// before it executes any of them, because the others may depend on it, as they do on MULTI.
async function execute(lines) {
  const [word, ...topic] = lines[0].split(/\s+/);
  if (lines.length === 1 && word.toLowerCase() === 'help') {
    await run(lines[0], () => help(topic.join(' ')));
    return;
  }
  if (lines.length > maxLines) throw new Error(`enter at most ${maxLines} commands at a time`);
  const reviews = await post('/console/review', { lines });
  remember(lines.filter((_, i) => reviews[i].remember));
  const invalid = reviews.findIndex((review) => review.error);
  if (invalid >= 0) {
    const { shown, error } = reviews[invalid];
    if (lines.length > 1) throw new Error(`line ${invalid + 1}: ${error}`);
    print(`(error) ${error}`, shown);
    return;
  }
  if (!(await confirm(reviews))) {
    print('Canceled. Nothing was executed.');
    return;
  }
  for (const [i, line] of lines.entries()) {
    if (await run(reviews[i].shown, () => postChange('/console/command', { line }))) continue;
    if (i + 1 < lines.length) print(`The lines after line ${i + 1} were not executed.`);
    return;
  }
}

function remember(lines) {
  for (const line of lines) {
    if (commandHistory.at(-1) !== line) commandHistory.push(line);
  }
  commandHistory = commandHistory.slice(-maxHistory);
  historyIndex = commandHistory.length;
  sessionStorage.setItem('commands', JSON.stringify(commandHistory));
}

// Asks for confirmation if any of the commands requires it, and returns whether to go ahead.
async function confirm(reviews) {
  const warnings = new Set(reviews.map((review) => review.warning).filter(Boolean));
  if (!warnings.size) return true;
  const subject = reviews.length === 1 ? reviews[0].shown : `${reviews.length} commands`;
  const text = [...warnings].join(' ');
  let confirmed = false;
  await confirmAction(
    { question: `Execute ${subject}?`, text, button: 'Execute', danger: true },
    () => {
      confirmed = true;
    },
  );
  return confirmed;
}

// Adds an error or a pending reply to the output, below its command if it has one. Returns the
// element that holds the text.
function print(text, command, isError = true) {
  const element = h('pre', { class: isError && 'bad' }, text);
  output.append(h('li', {}, command && h('code', {}, command), element));
  while (output.children.length > 2 * maxLines) output.firstChild.remove();
  output.scrollTop = output.scrollHeight;
  return element;
}

// Shows a command and the reply that fetchReply returns. Returns whether the command succeeded.
async function run(command, fetchReply) {
  const element = print('…', command, false);
  const reply = await fetchReply().catch((error) => ({ text: error.message, failed: true }));
  element.textContent = reply.text;
  element.classList.toggle('bad', Boolean(reply.failed));
  output.scrollTop = output.scrollHeight;
  return !reply.failed;
}
