// A command line for Redis commands. The node checks the user's rights.
import { ask } from './dialog.js';
import { h, put } from './dom.js';
import { call, record } from './redis.js';
import { post } from './server.js';
import { state } from './state.js';

const output = h('ol', { class: 'output', 'aria-live': 'polite' }), line = h('input', { 'aria-label': 'Command', placeholder: 'GET key', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
const past = JSON.parse(sessionStorage.getItem('commands') ?? '[]');
const hint = h('p', { class: 'hint none' }), docs = new Map();
let at = past.length, names = [];

export function open(page) {
  if (!page.firstChild) {
    put(page, h('div', { class: 'bar' }, h('h1', {}, 'Commands'), h('p', { class: 'none' }, 'Tab completes a name, help lists them; ↑ and ↓ bring earlier commands back')),
      h('div', { class: 'card terminal' }, output, hint, h('form', { onsubmit: e => { e.preventDefault(); submit(); } }, h('span', { 'aria-hidden': 'true' }, '›'), line)));
    if (state.live.rights.read) call(0, 'COMMAND', 'LIST').then(list => { names = list.map(name => name.replace('|', ' ')).sort(); }, () => {});
    line.addEventListener('input', explain);
    line.addEventListener('keydown', e => {
      if (e.key === 'Tab' && !e.shiftKey && complete()) e.preventDefault();
      const step = { ArrowUp: -1, ArrowDown: 1 }[e.key];
      if (!step) return;
      e.preventDefault();
      at = Math.min(Math.max(at + step, 0), past.length);
      line.value = past[at] ?? '';
    });
  }
  line.focus();
}

const matches = () => line.value ? names.filter(name => name.startsWith(line.value.toLowerCase())) : [];

// complete extends the line as far as all matching names agree, and reports whether that has added anything.
function complete() {
  const found = matches();
  let common = found[0] ?? '';
  while (!found.every(name => name.startsWith(common))) common = common.slice(0, -1);
  if (common.length <= line.value.length) return false;
  line.value = common.toUpperCase() + (found.length === 1 ? ' ' : '');
  explain();
  return true;
}

// syntax writes an argument of COMMAND DOCS as the documentation does.
function syntax(fields) {
  const { name, type, token, flags = [], arguments: parts = [] } = record(fields);
  const inner = type === 'pure-token' ? '' : parts.length ? parts.map(syntax).join(type === 'oneof' ? ' | ' : ' ') : name;
  const text = [token, inner, flags.includes('multiple') && '…'].filter(Boolean).join(' ');
  return flags.includes('optional') ? `[${text}]` : type === 'oneof' ? `<${text}>` : text;
}

const nameIn = text => names.findLast(n => `${text.toLowerCase()} `.startsWith(`${n} `));

async function describe(name) {
  if (!docs.has(name)) docs.set(name, call(0, 'COMMAND', 'DOCS', name.replace(' ', '|')).then(reply => record(reply[1] ?? []), () => ({})));
  const { summary = '', arguments: parts = [] } = await docs.get(name);
  return { usage: [name.toUpperCase(), ...parts.map(syntax)].join(' '), summary };
}

// explain shows the syntax of the command in the line, or the names that begin like it.
async function explain() {
  const typed = line.value, name = nameIn(typed);
  hint.textContent = matches().slice(0, 12).join('  ').toUpperCase();
  if (!name) return;
  const { usage, summary } = await describe(name);
  if (line.value === typed) put(hint, h('b', {}, usage), ` ${summary}`);
}

// help answers "help hset" as the shell does. Without a known name, it lists the commands.
async function help(topic) {
  const name = nameIn(topic);
  if (!name) return { text: `help COMMAND describes one of these:\n${names.filter(n => !n.includes(' ')).join(' ').toUpperCase()}` };
  const { usage, summary } = await describe(name);
  return { text: `${usage}\n    ${summary}` };
}

function submit() {
  const text = line.value.trim();
  if (!text) return;
  line.value = '';
  hint.textContent = '';
  if (past.at(-1) !== text) past.push(text);
  past.splice(0, past.length - 100);
  at = past.length;
  sessionStorage.setItem('commands', JSON.stringify(past));
  const what = { flushall: 'This deletes all keys of the whole cluster.', flushdb: 'This deletes all keys of database 0, on all nodes.', shutdown: 'This stops the node, and with it this console.' }[text.split(/\s/)[0].toLowerCase()];
  if (what) ask({ question: `Execute ${text}?`, text: what, button: 'Execute', danger: true }, () => run(text));
  else run(text);
}

async function run(text) {
  const answer = h('pre', {}, '…');
  output.append(h('li', {}, h('code', {}, text), answer));
  while (output.children.length > 100) output.firstChild.remove();
  output.scrollTop = output.scrollHeight;
  try {
    const [first, ...rest] = text.split(/\s+/);
    const reply = await (first.toLowerCase() === 'help' ? help(rest.join(' ')) : post('/console/command', { line: text }));
    answer.textContent = reply.text;
    answer.classList.toggle('bad', !!reply.failed);
  } catch (error) {
    answer.textContent = error.message;
    answer.className = 'bad';
  }
  output.scrollTop = output.scrollHeight;
}
