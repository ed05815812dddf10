// Shows a file of the checkout that the laboratory was built from: source.html#path, or #path#place with a function or a heading.
import { escape } from './text.js';

const [, path = '', place = ''] = location.hash.split('#'), list = document.getElementById('source');
document.title = document.getElementById('name').textContent = path;
const answer = /^\w[\w/-]*\.(go|md|patch)$/.test(path) && await fetch(`source/${path}.txt`);
const lines = answer.ok ? (await answer.text()).trimEnd().split('\n') : ['The laboratory does not have this file.'];

const [name, type] = place.replace(/[^\w.]/g, '').split('.').reverse();
const declares = new RegExp(type ? `^func \\(\\w+ \\*?${type}\\) ${name}\\(` : `^(func|type) ${name}\\b`);
const heading = line => line[0] === '#' && line.replace(/^#+ /, '').toLowerCase().replaceAll(' ', '-') === place;
const found = place ? lines.findIndex(line => declares.test(line) || heading(line)) : -1;

list.className = path.endsWith('.md') ? 'prose' : '';
list.innerHTML = lines.map((line, i) => `<li class="${i === found ? 'here' : /^\s*\/\//.test(line) ? 'comment' : ''}">${escape(line)}\n</li>`).join('');
list.children[found]?.scrollIntoView({ block: 'center' });
