// The cluster: its nodes, where the replicas are, moves under way, and what an administrator may do about them.
import { h, put, renew, table } from './dom.js';
import { ask, change, tell } from './dialog.js';
import { bytes, count, percent, seconds, span } from './format.js';
import { ReplicaMap } from './map.js';
import { post } from './server.js';
import { fetchCluster, latest, state as known } from './state.js';

let cluster, rights = {}, body;
const map = new ReplicaMap(() => detail());
const head = h('div', { class: 'bar' }), reasons = h('ul', { class: 'reasons' }), nodes = h('section', { class: 'card' }), picked = h('p', { class: 'picked' });
const moves = h('section', { class: 'card moves' }), differences = h('section', { class: 'card' }), more = h('section', { class: 'card' });
const transactions = h('section', { class: 'card' });
const place = h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Replicas'), h('ul', { class: 'key', 'aria-label': 'Colours' },
  [['leads', 'leader'], ['holds', 'follower'], ['learns', 'learner'], ['down', 'node is down'], ['bad', 'problem']].map(([c, text]) => h('li', { class: c }, text)))), map.root, picked);

const button = (text, request, disabled) => h('button', { disabled, onclick: () => change(request, look) }, text);

export function open(page) {
  body = page;
}

export function show() {
  if (JSON.stringify(rights) !== JSON.stringify(known.live.rights)) put(more);
  rights = known.live.rights;
  cluster = known.cluster;
  if (known.unknown) put(body, h('p', { class: 'bad' }, `The state of the cluster is unknown: ${known.unknown}`));
  else if (cluster) draw();
}

const look = () => fetchCluster().then(show);

function draw() {
  if (cluster.alone) {
    renew(body, h('div', { class: 'bar' }, h('h1', {}, 'This node is alone'), backup()), h('div', { class: 'card' },
      h('p', {}, 'It has no address for other nodes, so there is no cluster yet. To add nodes, start it with ', h('code', {}, '--peer-addr'), ' and another one with ', h('code', {}, '--join'), '.')));
    return;
  }
  if (!body.contains(nodes)) put(body, head, reasons, nodes, place, transactions, h('div', { class: 'two' }, moves, differences), more);
  renew(head, h('h1', {}, 'The cluster is ', h('span', { class: { healthy: 'good', degraded: 'odd', unavailable: 'bad' }[cluster.verdict] }, cluster.verdict), cluster.caveat ?? ''),
    h('div', { class: 'buttons' }, rights.admin && [button('Rebalance', { op: 'rebalance' }), cluster.paused ? button('Resume moves', { op: 'resume' }) : button('Pause moves', { op: 'pause' })], backup()));
  renew(reasons, [...cluster.reasons ?? [], ...cluster.problems ?? []].map(r => h('li', { class: 'bad' }, r)), (cluster.notes ?? []).map(n => h('li', {}, n)),
    rights.administrator && !rights.admin && h('li', {}, state.live.advice),
    !cluster.reasons && !cluster.notes && cluster.nodes.length > 1 && h('li', {}, `every partition works and has its ${cluster.replicas === 1 ? 'copy' : `${cluster.replicas} copies`}`));
  drawNodes();
  map.show(cluster);
  detail();
  drawTransactions();
  drawMoves();
  drawDifferences();
  if (!more.firstChild) drawMore();
}

function backup() {
  if (!rights.backup) return null;
  const form = h('form', { method: 'post', action: '/console/backup', hidden: true });
  return [form, h('button', { onclick: () => ask({ question: 'Back up all partitions?', button: 'Download',
    text: 'Your browser downloads a tar archive with the state of every partition, while clients are served. To restore it: tar x, then vega-client restore DIR.' }, () => form.submit()) }, 'Back up')];
}

function drawNodes() {
  const one = cluster.nodes.length < 2;
  const actions = n => n.leaving ? 'leaving' : [
    n.draining || n.state === 'draining' ? button('Cancel drain', { op: 'undrain', node: n.id }) : button('Drain', { op: 'drain', node: n.id }, one),
    button('Remove', { op: 'remove', node: n.id, force: n.state === 'down' }, one)];
  const state = n => [h('span', { class: n.state === 'active' ? 'good' : n.state === 'down' ? 'bad' : 'odd' }, n.state), n.since_ms && n.state !== 'active' ? ` ${span((cluster.now - n.since_ms) / 1000)}` : ''];
  renew(nodes, h('h2', {}, 'Nodes'), table(['node', 'address', 'state', '#leads', '#replicas', '#keys', '#memory', '#lag', 'version', ...rights.admin ? [''] : []], cluster.nodes.map(n => [
    [n.link && !n.self ? h('a', { href: n.link, title: `Console of ${n.name}` }, n.name) : h('b', {}, n.name), n.self && ' · this node', n.leads_meta && cluster.nodes.length > 1 && h('span', { class: 'tag', title: 'Leads the meta group, which stores members, placement and settings' }, 'meta')],
    [n.addr, n.zone && ` · ${n.zone}`], state(n), count(n.leads), n.replicas === n.target_replicas ? count(n.replicas) : `${n.replicas} → ${n.target_replicas}`,
    ...n.state === 'down' ? ['–', '–', '–'] : [count(n.keys), latest(n.id) ? bytes(latest(n.id).memory) : '–', count(n.applied_lag)],
    h('span', { class: 'version' }, n.version),
    ...rights.admin ? [h('span', { class: 'buttons' }, actions(n))] : []]), { cards: true, widths: rights.admin ? [17, 13, 9, 5, 7, 8, 8, 5, 16, 12] : [19, 16, 11, 6, 8, 9, 9, 6, 16] }));
}

function detail() {
  const p = map.partition();
  if (!p) { renew(picked, 'Choose a partition to see its replicas.'); return; }
  const name = i => cluster.nodes[i]?.name ?? '–';
  renew(picked, h('b', {}, `Partition ${p.n}`), ` · led by ${p.l < 0 ? 'nobody' : name(p.l)} · followers ${p.r.filter(i => i !== p.l).map(name).join(', ') || 'none'}`, p.s && [' · ', h('span', { class: p.v ? 'bad' : '' }, p.s)],
    rights.admin && p.r.filter(i => i !== p.l).map(i => button(`Let ${name(i)} lead`, { op: 'transfer', partition: p.n, node: cluster.nodes[i].id })));
}

function drawTransactions() {
  const t = cluster.transactions, lines = cluster.transaction_lines;
  transactions.hidden = !lines;
  if (!lines) return;
  const patterns = list => list ? h('code', {}, list.join(' ')) : '–';
  const slow = (t.pending ?? []).filter(b => b.age_ms >= 1000); // younger ones come and go all the time
  renew(transactions, h('h2', {}, 'Transactions across partitions'), h('ul', { class: 'reasons' }, lines.map(line => h('li', {}, line))),
    slow.length > 0 && table(['pending batch', '#age', 'partitions', 'has locks in'], slow.map(b => [b.id, seconds(b.age_ms / 1000), b.participants.join(', '), b.locked.join(', ')]),
      { cards: true, widths: [22, 10, 34, 34] }),
    t.crossings && table(['crosses most', '#share', 'keys', 'with a hash tag'], t.crossings.map(c => [
      c.request, percent(Math.min(1, c.writes / t.recent.writes_across)), patterns(c.keys), patterns(c.tagged)]), { cards: true, widths: [22, 10, 34, 34] }));
}

function drawMoves() {
  const name = id => cluster.nodes.find(n => n.id === id)?.name ?? '–';
  const bar = m => { const e = h('i'); e.style.width = `${m.percent}%`; return h('span', { class: 'progress', role: 'progressbar', 'aria-valuenow': Math.round(m.percent) }, e); };
  renew(moves, h('h2', {}, 'Moves', cluster.moves_more > 0 && h('small', {}, ` and ${count(cluster.moves_more)} to come`)),
    table(['partition', 'from → to', 'step', 'done', '#copied', '#rate', '#time left'], (cluster.moves ?? []).map(m => [
      m.partition, `${name(m.from)} → ${name(m.to)}`, m.step, bar(m), m.bytes_total ? bytes(m.bytes_done) : '–', `${bytes(m.bytes_per_second)}/s`,
      m.seconds_left < 0 ? '–' : span(m.seconds_left)]), { cards: true, widths: [10, 24, 13, 16, 15, 11, 11], empty: cluster.paused ? 'Moves are paused.' : 'No replica is on the move.' }));
}

function drawDifferences() {
  const list = [...cluster.differences ?? []], jumps = cluster.nodes.some(n => n.clock_jumps);
  if (jumps) list.push({ name: 'clock jumps since the start', values: Object.fromEntries(cluster.nodes.map(n => [n.id, n.clock_jumps ?? 0])) });
  renew(differences, h('h2', {}, 'Differences between nodes'), table(['', ...cluster.nodes.map(n => n.name)], list.map(d => [d.name, ...cluster.nodes.map(n => d.values[n.id] ?? '–')]),
    { empty: 'None: all nodes that answer have the same version and settings, and none of their clocks has jumped.' }));
}

// drawMore has the settings and users of all nodes, which only administrators may see.
function drawMore() {
  more.hidden = !rights.administrator || !rights.read;
  if (more.hidden) return;
  const settings = h('div'), users = h('div');
  const load = async () => {
    try {
      const [s, u] = await Promise.all([post('/console/admin', { op: 'settings' }), post('/console/admin', { op: 'users' })]);
      put(settings, table(['setting', 'value', 'default', ''], s.settings.map(x => {
        const input = h('input', { value: x.value, 'aria-label': x.key, readonly: !rights.admin });
        const set = e => { e.preventDefault(); if (input.value !== x.value) change({ op: 'settings', key: x.key, value: input.value }, load); };
        return [x.key, h('form', { class: 'inline', onsubmit: set }, input, rights.admin && h('button', {}, 'Set')), x.default, x.describe];
      })));
      put(users, table(['user', 'login', 'rules'], u.users.map(x => [x.name, x.login, x.rules])));
    } catch (error) { tell(error.message, true); }
  };
  const file = h('input', { type: 'file', accept: '.acl', hidden: true, 'aria-label': 'Users file' });
  file.onchange = async () => { if (file.files[0]) change({ op: 'users', document: await file.files[0].text() }, load); file.value = ''; };
  put(more, h('details', { ontoggle: e => { if (e.target.open) load(); } }, h('summary', {}, h('h2', {}, 'Settings and users of all nodes')), settings, users,
    rights.admin && h('p', { class: 'buttons' }, h('button', { onclick: () => file.click() }, 'Replace users…'), file, button('Show the secret for new nodes', { op: 'token' }))));
}
