// The console's entry point. It selects the page based on the URL fragment, and polls the node so
// that the header and the metric samples stay current on every page.

import * as activity from './activity.js';
import * as clients from './clients.js';
import * as cluster from './cluster.js';
import * as commands from './commands.js';
import { $, h, patchChildren } from './dom.js';
import { pluralize } from './format.js';
import * as keys from './keys.js';
import * as memory from './memory.js';
import * as overview from './overview.js';
import * as search from './search.js';
import { poll } from './server.js';
import { errorCount, fetchCluster, fetchLive, health, nameOf, state } from './state.js';

const pages = { overview, cluster, keys, memory, activity, clients, commands, search };
const names = Object.keys(pages);
let currentPage;
let closePage;

function route() {
  // Wait for the first reply, because the pages depend on the user's permissions.
  if (!state.live) return;
  const [, name, ...rest] = location.hash.split('/');
  const next = names.includes(name) ? name : 'overview';
  if (next !== currentPage) scrollTo(0, 0);
  currentPage = next;
  closePage?.();
  for (const n of names) $(n).hidden = n !== currentPage;
  document
    .querySelectorAll('#nav a')
    .forEach((a, i) =>
      names[i] === currentPage
        ? a.setAttribute('aria-current', 'page')
        : a.removeAttribute('aria-current'),
    );
  closePage = pages[currentPage].open($(currentPage), rest.map(decodeURIComponent));
  pages[currentPage].show?.();
}

function draw() {
  $('offline').textContent = `Cannot update the page: ${state.offline}. Retrying…`;
  $('offline').hidden = !state.offline;
  if (!state.live) return;
  const { facts, rights } = state.live;
  const { text, nodes, tone, reasons } = health();
  const failed = errorCount(5);
  patchChildren($('state'), text, nodes && h('span', {}, ` · ${nodes}`));
  $('state').className = tone;
  const summaries = (state.cluster?.findings ?? []).map((f) => f.summary);
  $('state').title = [
    ...reasons,
    ...summaries,
    `${facts.node.addr}, logged in as ${rights.user}`,
  ].join('\n');
  patchChildren(
    $('errors'),
    failed > 0 && [pluralize(failed, 'error'), h('span', {}, ' in 5 min')],
  );
  const warning = tone === 'bad' || tone === 'odd' ? `${text} · ` : '';
  document.title = `${warning}${nameOf(facts.node.node_id)} · VegaDB`;
  if (currentPage) pages[currentPage].show?.();
  else route();
}

// The selected color scheme is saved in localStorage. The default is the system preference.
const applyScheme = (value) => {
  document.documentElement.style.colorScheme = value ?? '';
};

applyScheme(localStorage.getItem('scheme'));
$('theme').onclick = () => {
  const dark =
    (localStorage.getItem('scheme') ??
      (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')) === 'dark';
  localStorage.setItem('scheme', dark ? 'light' : 'dark');
  applyScheme(localStorage.getItem('scheme'));
};

addEventListener('keydown', (e) => {
  if (e.target.closest('input, textarea, select, dialog') || e.ctrlKey || e.metaKey || e.altKey) {
    return;
  }
  if (e.key === '/') {
    e.preventDefault();
    location.hash = '#/keys';
  }
  if (e.key >= '1' && e.key <= '8') document.querySelectorAll('#nav a')[e.key - 1].click();
});

// Ignore the second click of a double click. It would repeat an action that has already finished,
// or confirm the dialog that the first click opened.
addEventListener(
  'click',
  (e) => {
    if (e.detail < 2 || !e.target.closest('button')) return;
    e.preventDefault();
    e.stopPropagation();
  },
  { capture: true },
);

addEventListener('hashchange', route);
// Poll in two independent loops, so that an unresponsive node delays each update by only one
// timeout.
poll(1000, () => fetchLive().then(draw));
poll(1000, () => fetchCluster().then(draw));
