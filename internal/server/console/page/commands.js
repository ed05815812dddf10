// The Commands page, which provides a command line for Redis commands. The node enforces the user's
// permissions, so the page does not check them.

import { confirmAction } from './dialog.js';
import { h, setChildren } from './dom.js';
import { call, record } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';

const output = h('ol', { class: 'output', 'aria-live': 'polite' });
const input = h('input', {
  'aria-label': 'Command',
  placeholder: 'GET key',
  autocomplete: 'off',
  autocapitalize: 'off',
  spellcheck: 'false',
});

const commandHistory = JSON.parse(sessionStorage.getItem('commands') ?? '[]');
const hint = h('p', { class: 'hint none' });
const docs = new Map();
let historyIndex = commandHistory.length;
let names = [];

export function open(page) {
  if (!page.firstChild) {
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
        h(
          'form',
          {
            onsubmit: (e) => {
              e.preventDefault();
              submit();
            },
          },
          h('span', { 'aria-hidden': 'true' }, '›'),
          input,
        ),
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
    input.addEventListener('input', updateHint);
    input.addEventListener('keydown', (e) => {
      if (e.key === 'Tab' && !e.shiftKey && complete()) e.preventDefault();
      const step = { ArrowUp: -1, ArrowDown: 1 }[e.key];
      if (!step) return;
      e.preventDefault();
      historyIndex = Math.min(Math.max(historyIndex + step, 0), commandHistory.length);
      input.value = commandHistory[historyIndex] ?? '';
    });
  }
  input.focus();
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
  input.value = common.toUpperCase() + (found.length === 1 ? ' ' : '');
  updateHint();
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
  const text = input.value.trim();
  if (!text) return;
  input.value = '';
  hint.textContent = '';
  if (commandHistory.at(-1) !== text) commandHistory.push(text);
  commandHistory.splice(0, commandHistory.length - 100);
  historyIndex = commandHistory.length;
  sessionStorage.setItem('commands', JSON.stringify(commandHistory));
  const warning = {
    flushall: 'This deletes every key in the cluster.',
    flushdb: 'This deletes every key in database 0 on all nodes.',
    shutdown: 'This shuts down the node, which also disconnects this console.',
  }[text.split(/\s/)[0].toLowerCase()];
  if (warning) {
    confirmAction(
      { question: `Execute ${text}?`, text: warning, button: 'Execute', danger: true },
      () => run(text),
    );
  } else {
    run(text);
  }
}

async function run(text) {
  const replyElement = h('pre', {}, '…');
  output.append(h('li', {}, h('code', {}, text), replyElement));
  while (output.children.length > 100) output.firstChild.remove();
  output.scrollTop = output.scrollHeight;
  try {
    const [first, ...rest] = text.split(/\s+/);
    const reply = await (first.toLowerCase() === 'help'
      ? help(rest.join(' '))
      : post('/console/command', { line: text }));
    replyElement.textContent = reply.text;
    replyElement.classList.toggle('bad', !!reply.failed);
  } catch (error) {
    replyElement.textContent = error.message;
    replyElement.className = 'bad';
  }
  output.scrollTop = output.scrollHeight;
}
