// The console's entry point. It selects the page based on the URL fragment, and polls the node so
// that the header and the metric samples stay current on every page.

import * as activity from './activity.js';
import { resumeBackup } from './backup.js';
import * as clients from './clients.js';
import * as cluster from './cluster.js';
import * as commands from './commands.js';
import { notify } from './dialog.js';
import { $, h, patchChildren } from './dom.js';
import { pluralize } from './format.js';
import * as keys from './keys.js';
import * as memory from './memory.js';
import * as overview from './overview.js';
import * as search from './search.js';
import { poll } from './server.js';
import { authenticate, restart } from './session.js';
import { errorCount, fetchCluster, fetchLive, health, nameOf, state } from './state.js';

const pages = { overview, cluster, keys, memory, activity, clients, commands, search };
const names = Object.keys(pages);
let currentPage;
let closePage;

// Decodes one part of an address. A part that was typed without encoding, such as "100%", stands for
// itself.
function decodePart(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function route() {
  // Wait for the first reply, because the pages depend on the user's permissions.
  if (!state.live) return;
  const [, name, ...rest] = location.hash.split('/');
  const home = state.live.rights.statistics ? 'overview' : 'keys';
  const next = names.find((n) => n === name?.split('?')[0]) ?? home;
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
  closePage = pages[currentPage].open($(currentPage), rest.map(decodePart));
  pages[currentPage].show?.();
}

function draw() {
  $('offline').textContent = `Cannot update the page: ${state.offline}. Retrying…`;
  $('offline').hidden = !state.offline;
  if (!state.live) return;
  const { facts, rights } = state.live;
  const { text, nodes, tone, reasons } = health();
  const failed = rights.statistics ? errorCount(5) : 0;
  patchChildren($('state'), text, nodes && h('span', {}, ` · ${nodes}`));
  $('state').className = tone;
  const summaries = (state.cluster?.findings ?? []).map((f) => f.summary);
  $('state').title = [
    ...reasons,
    ...summaries,
    `${facts.node.addr}, signed in as ${rights.user}`,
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

// Reports whether the page may hold data that it could no longer obtain, or was built without parts
// that it may now show.
function hasOtherAccess(before, { rights, access_since: since }) {
  const lost = Object.keys(rights).some((name) => before.rights[name] && !rights[name]);
  const gained = (name) => rights[name] && !before.rights[name];
  return lost || gained('read') || gained('statistics') || since !== before.access_since;
}

async function refreshLive(user) {
  const before = state.live;
  await fetchLive();
  const otherUser = state.live && state.live.rights.user !== user;
  if (otherUser || (before && hasOtherAccess(before, state.live))) {
    restart();
    return;
  }
  if (!before) refreshCluster();
  draw();
}

const refreshCluster = () => fetchCluster().then(draw);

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
  const isTyping = e.target.closest('input, textarea, select, dialog');
  if (!currentPage || isTyping || e.ctrlKey || e.metaKey || e.altKey) return;
  if (e.key === '/') {
    e.preventDefault();
    if (currentPage === 'keys') $('keys').querySelector('input[type=search]')?.focus();
    else location.hash = '#/keys';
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

// An action must not fail silently, even if its code does not expect the error.
addEventListener('unhandledrejection', (e) => notify(e.reason?.message ?? e.reason, true));

addEventListener('hashchange', route);

const user = await authenticate();
resumeBackup();
// Poll in two independent loops, so that an unresponsive node delays each update by only one
// timeout.
poll(1000, () => refreshLive(user));
poll(1000, refreshCluster);
