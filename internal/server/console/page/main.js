// Which page is shown follows from what is behind the #. The header and the samples are kept up to date on all pages.
import * as activity from './activity.js';
import * as cluster from './cluster.js';
import * as commands from './commands.js';
import { $, h, renew } from './dom.js';
import { counted } from './format.js';
import * as keys from './keys.js';
import * as memory from './memory.js';
import * as overview from './overview.js';
import * as search from './search.js';
import { every } from './server.js';
import { errors, fetchCluster, fetchLive, health, nameOf, state } from './state.js';

const pages = { overview, cluster, keys, memory, activity, commands, search }, names = Object.keys(pages);
let shown, leave;

function route() {
  if (!state.live) return; // the pages need the user's rights
  const [, name, ...rest] = location.hash.split('/');
  const next = names.includes(name) ? name : 'overview';
  if (next !== shown) scrollTo(0, 0);
  shown = next;
  leave?.();
  for (const n of names) $(n).hidden = n !== shown;
  document.querySelectorAll('#nav a').forEach((a, i) => names[i] === shown ? a.setAttribute('aria-current', 'page') : a.removeAttribute('aria-current'));
  leave = pages[shown].open($(shown), rest.map(decodeURIComponent));
  pages[shown].show?.();
}

function draw() {
  $('offline').textContent = `${state.offline}. The page continues when it does.`;
  $('offline').hidden = !state.offline;
  if (!state.live) return;
  const { facts, rights } = state.live, { text, nodes, tone, reasons } = health(), failed = errors(5);
  renew($('state'), text, nodes && h('span', {}, ` · ${nodes}`));
  $('state').className = tone;
  $('state').title = [...reasons, `${facts.node.addr}, as ${rights.user}`].join('\n');
  renew($('errors'), failed > 0 && [counted(failed, 'error'), h('span', {}, ' in 5 min')]);
  document.title = `${tone === 'bad' || tone === 'odd' ? `${text} · ` : ''}${nameOf(facts.node.node_id)} · VegaDB`;
  if (shown) pages[shown].show?.();
  else route();
}

// The choice of colours is kept. Without one, the system decides.
const scheme = value => { document.documentElement.style.colorScheme = value ?? ''; };
scheme(localStorage.getItem('scheme'));
$('theme').onclick = () => {
  const dark = (localStorage.getItem('scheme') ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')) === 'dark';
  localStorage.setItem('scheme', dark ? 'light' : 'dark');
  scheme(localStorage.getItem('scheme'));
};

addEventListener('keydown', e => {
  if (e.target.closest('input, textarea, select, dialog') || e.ctrlKey || e.metaKey || e.altKey) return;
  if (e.key === '/') { e.preventDefault(); location.hash = '#/keys'; }
  if (e.key >= '1' && e.key <= '7') document.querySelectorAll('#nav a')[e.key - 1].click();
});
addEventListener('hashchange', route);
// Two loops, so that a node that hangs delays each of them only once.
every(1000, () => fetchLive().then(draw));
every(1000, () => fetchCluster().then(draw));
