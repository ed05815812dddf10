// Displays a file from the source tree that the laboratory was built from. The URL is
// source.html#path, or source.html#path#anchor to scroll to a function, type or heading.

import { escape } from './text.js';

const [, path = '', anchor = ''] = location.hash.split('#');
const list = document.getElementById('source');
document.title = document.getElementById('name').textContent = path;
addEventListener('hashchange', () => location.reload());

async function read() {
  const response = /^\w[\w/-]*\.(go|md|patch)$/.test(path) && (await fetch(`source/${path}.txt`));
  return response.ok ? response.text() : 'This file is not included in the laboratory.';
}

const text = await read().catch(() => 'The download failed. Reload the page to try again.');
const lines = text.trimEnd().split('\n');

const [name, type] = anchor
  .replace(/[^\w.]/g, '')
  .split('.')
  .reverse();

const declaration = new RegExp(
  type ? `^func \\(\\w+ \\*?${type}\\) ${name}\\(` : `^(func|type) ${name}\\b`,
);

const isHeading = (line) =>
  line[0] === '#' && line.replace(/^#+ /, '').toLowerCase().replaceAll(' ', '-') === anchor;

const found = anchor ? lines.findIndex((line) => declaration.test(line) || isHeading(line)) : -1;

list.className = path.endsWith('.md') ? 'prose' : '';
const classOf = (line, i) => (i === found ? 'here' : /^\s*\/\//.test(line) ? 'comment' : '');
list.innerHTML = lines
  .map((line, i) => `<li class="${classOf(line, i)}">${escape(line)}\n</li>`)
  .join('');

list.children[found]?.scrollIntoView({ block: 'center' });
