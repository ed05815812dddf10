// Displays a file from the source tree that the laboratory was built from. The URL is
// source.html#path, or source.html#path#anchor to scroll to a function, type or heading.

import { escape } from './text.js';

const list = document.getElementById('source');

async function read(path) {
  const response = /^\w[\w/-]*\.(go|md|patch)$/.test(path) && (await fetch(`source/${path}.txt`));
  return response.ok ? response.text() : 'This file is not included in the laboratory.';
}

// Returns the index of the line that an anchor refers to, or -1.
function find(lines, anchor) {
  const [name, type] = anchor
    .replace(/[^\w.]/g, '')
    .split('.')
    .reverse();
  const declaration = new RegExp(
    type ? `^func \\(\\w+ \\*?${type}\\) ${name}\\(` : `^(func|type) ${name}\\b`,
  );
  // The anchor of a Markdown heading omits its punctuation.
  const anchorOf = (heading) =>
    heading
      .replace(/^#+ |[^\w -]/g, '')
      .toLowerCase()
      .replaceAll(' ', '-');
  const matches = (line) => (line[0] === '#' ? anchorOf(line) === anchor : declaration.test(line));
  return anchor ? lines.findIndex(matches) : -1;
}

async function show() {
  const { hash } = location;
  const [, path = '', anchor = ''] = hash.split('#');
  const text = await read(path).catch(() => 'The download failed. Reload the page to try again.');
  if (location.hash !== hash) return;
  const lines = text.trimEnd().split('\n');
  const found = find(lines, anchor);
  const classOf = (line, i) => (i === found ? 'here' : /^\s*\/\//.test(line) ? 'comment' : '');
  document.title = path;
  document.getElementById('name').textContent = path;
  list.className = path.endsWith('.md') ? 'prose' : '';
  list.dataset.shows = hash.slice(1);
  list.innerHTML = lines
    .map((line, i) => `<li class="${classOf(line, i)}">${escape(line)}\n</li>`)
    .join('');
  list.children[found]?.scrollIntoView({ block: 'center' });
}

addEventListener('hashchange', show);
show();
