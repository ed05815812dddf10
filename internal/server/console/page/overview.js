// The first page: the state of the cluster, its nodes, the last events, and charts of all nodes together or of one.
import { Chart } from './chart.js';
import { $, h, put, renew, table } from './dom.js';
import { bytes, count, moment, percent, rate, seconds } from './format.js';
import { commands, errorTexts, errors, health, latest, members, nameOf, series, state, total } from './state.js';

const pair = (key, names) => s => names.map((name, i) => ({ name, color: `c${i + 1}`, values: s.map(x => x[key][i] || null) }));
const line = (name, color, key) => s => [{ name, color, values: s.map(x => x[key]) }];
const per = v => `${rate(v)}/s`;

// What clients send to connect and to find their way says nothing about a program, so it counts as 'others'.
const unnamed = new Set(['others', 'hello', 'auth', 'client|setinfo', 'native.PING', 'native.TOPOLOGY']);

// byCommand shows the commands with the highest rates in the visible time; the others are added up.
const byCommand = (key, colors) => samples => {
  const sums = {};
  for (const s of samples) for (const [name, v] of Object.entries(s[key])) sums[name] = (sums[name] ?? 0) + v;
  const names = Object.keys(sums).filter(name => !unnamed.has(name)).sort((a, b) => sums[b] - sums[a] || a.localeCompare(b));
  const rest = [...names.slice(colors.length), ...[...unnamed].filter(name => sums[name])]; // the nodes add up rare commands
  const lines = names.slice(0, colors.length).map((name, i) => ({ name, color: colors[i], values: samples.map(s => s[key][name] ?? 0) }));
  if (rest.length) lines.push({ name: 'others', color: 'c6', values: samples.map(s => total(rest.map(name => s[key][name] ?? 0))) });
  return lines.length ? lines : [{ name: 'none', color: 'c6', values: samples.map(() => 0) }];
};

const charts = [
  new Chart({ title: 'Operations', note: 'Calls of clients per second, by command', unit: per, series: byCommand('operations', ['c1', 'c2', 'c3', 'c5']), stacked: true, least: 10 }),
  new Chart({ title: 'Errors', note: 'Error replies per second, by command. Redirections to another node count too', unit: per, series: byCommand('errors', ['c4', 'c2', 'c5']), stacked: true }),
  new Chart({ title: 'Latency', of: 'slowest node', note: 'Time inside the server. Writes include the time until they are durable. Estimated from wide buckets', unit: seconds, series: pair('latency', ['p50', 'p99']), log: true }),
  new Chart({ title: 'Memory', of: 'all replicas', note: 'Memory of the data', unit: bytes, base: 1024, least: 1 << 20,
    series: s => [...line('data', 'c1', 'memory')(s), ...s.some(x => x.limit) ? [{ ...line('limit', 'c4', 'limit')(s)[0], dashed: true }] : []] }),
  new Chart({ title: 'CPU', of: 'busiest node', note: 'Of the server\'s process; 100 % is one core', unit: percent, series: line('process', 'c1', 'cpu') }),
  new Chart({ title: 'Free disk', of: 'fullest node', note: 'On the disk of the data directory', unit: bytes, base: 1024, least: 1 << 20, series: line('free', 'c3', 'free_disk') }),
  new Chart({ title: 'Fsync', of: 'slowest node', note: 'Time until the disk has the log', unit: seconds, series: pair('fsync', ['p50', 'p99']), log: true }),
  new Chart({ title: 'Replication lag', of: 'worst live node', note: 'Log entries that the slowest follower lacks, and that a node has not applied yet', unit: count, least: 10,
    series: s => ['slowest follower', 'not applied'].map((name, i) => ({ name, color: `c${i + 1}`, values: s.map(x => x.lag[i]) })) }),
  new Chart({ title: 'Evictions', note: 'Keys that leave at the memory limit, as the setting eviction says, or because they expire. Without that setting, writes are refused', unit: per,
    series: s => [line('evicted', 'c2', 'evicted'), line('expired', 'c1', 'expired'), line('refused writes', 'c4', 'refused')].flatMap(f => f(s)) }),
  new Chart({ title: 'Connections', note: 'Of clients', unit: count, stacked: true, least: 5,
    series: s => ['resp', 'native', 'unknown'].map((name, i) => ({ name: name === 'unknown' ? 'silent' : name, color: `c${i + 1}`, values: s.map(x => x.connections[name] ?? 0) })) }),
  new Chart({ title: 'Network', note: 'With clients', unit: v => `${bytes(v)}/s`, base: 1024, least: 1024,
    series: s => ['received', 'sent'].map((name, i) => ({ name, color: `c${i + 1}`, values: s.map(x => x.network[i]) })) }),
];

const spans = [1, 5, 15, 60];
let minutes = 5;
const choice = spans.map(m => h('button', { onclick: () => { minutes = m; show(); } }, m === 60 ? '1 h' : `${m} min`));
const only = h('select', { 'aria-label': 'Nodes in the charts', onchange: () => show() });
const summary = h('section', { class: 'card summary' }), events = h('section', { class: 'card events' }), missing = h('p', { class: 'odd missing' });
const about = h('dl'), calls = h('div', { class: 'card calls' }), failures = h('section', { class: 'card failures' });

export function open(page) {
  if (page.firstChild) return;
  put(page, h('div', { class: 'two top' }, summary, events), failures,
    h('div', { class: 'bar' }, h('div', { class: 'buttons' }, only, missing), h('div', { class: 'choice', role: 'group', 'aria-label': 'Time shown' }, choice)),
    h('section', { class: 'charts', 'aria-label': 'Charts' }, charts.map(c => c.root)),
    h('section', { class: 'two' }, calls, h('div', { class: 'card' }, h('h2', {}, 'About this node'), about)));
}

export function show() {
  if ($('overview').hidden) return;
  const nodes = members(), silent = nodes.filter(n => !state.nodes.get(n.id)?.reports);
  choice.forEach((b, i) => b.setAttribute('aria-pressed', spans[i] === minutes));
  renew(only, h('option', { value: '' }, 'All nodes'), nodes.map(n => h('option', { value: n.id }, `${n.name} · ${n.addr}`)));
  only.hidden = nodes.length < 2;
  missing.textContent = silent.length ? `No figures from ${silent.map(n => n.name).join(', ')}` : '';
  drawSummary(nodes);
  drawEvents();
  drawFailures();
  const { samples, from, to } = series(minutes, only.value);
  for (const c of charts) c.draw(samples, from, to, nodes.length > 1 && !only.value);
  renew(about, state.live.about.map(([name, text]) => [h('dt', {}, name), h('dd', {}, text)]));
  const busy = commands(only.value).sort((a, b) => b.rate - a.rate || b.calls - a.calls).filter((c, i) => i < 10 || c.failed);
  renew(calls, h('h2', {}, 'Commands ', h('small', {}, 'calls and errors since each node started')), table(['command', '#per second', '#p50', '#p99', '#calls', '#errors'],
    busy.map(c => [c.name, rate(c.rate), seconds(c.p50), seconds(c.p99), count(c.calls), c.failed ? h('span', { class: 'bad' }, count(c.failed)) : '0']),
    { cards: true, widths: [28, 15, 14, 14, 16, 13], empty: 'No command was called since the start.' }));
}

function drawSummary(nodes) {
  const { text, tone, reasons } = health(), { cluster, live } = state, failed = errors(minutes);
  const sum = value => total(nodes.map(n => latest(n.id)).filter(Boolean).map(value));
  const operations = s => total(Object.values(s.operations));
  const keys = !cluster || cluster.verdict === 'unavailable' ? '–' : count(cluster.alone ? live.facts.node.keys : cluster.keys);
  const figure = (value, name, tone) => h('li', {}, h('strong', { class: tone }, value), name);
  const row = n => {
    const s = latest(n.id), figures = s ? [rate(operations(s)), bytes(s.memory), percent(s.cpu), s.free_disk === null ? '–' : bytes(s.free_disk)] : ['–', '–', '–', '–'];
    return [[h('b', {}, n.name), ` ${n.addr}`], h('span', { class: { active: 'good', down: 'bad' }[n.state] ?? 'odd' }, n.state), ...figures];
  };
  const subject = nodes.length > 1 ? 'The cluster' : 'The node';
  summary.className = `card summary is-${tone}`;
  renew(summary, h('h1', {}, subject, ': ', h('span', { class: tone }, text)),
    h('ul', { class: 'reasons' }, reasons.map(r => h('li', { class: tone }, r)), (cluster?.notes ?? []).map(n => h('li', {}, n))),
    h('ul', { class: 'figures' }, figure(rate(sum(operations)), 'operations/s'), figure(count(failed), `errors in ${minutes} min`, failed > 0 && 'bad'),
      figure(keys, 'keys'), figure(bytes(sum(s => s.memory)), nodes.length > 1 ? 'in all replicas' : 'memory')),
    table(['node', 'state', '#operations/s', '#memory', '#CPU', '#free disk'],
      nodes.toSorted((a, b) => (b.state === 'down') - (a.state === 'down')).map(row), { cards: true, widths: [34, 11, 16, 14, 11, 14] }));
}

function drawFailures() {
  const latest = errorTexts(minutes, only.value).slice(0, 10), { administrator, read } = state.live.rights;
  failures.hidden = latest.length === 0;
  renew(failures, h('h2', {}, 'Latest errors ', h('small', {}, administrator && read ? 'counted since each node started' : 'only codes, because messages can contain data')),
    table(['last seen', 'command', 'error', '#times', 'node'], latest.map(e => [moment(e.t), e.command.replace('|', ' '), h('code', {}, e.text), count(e.count), nameOf(e.node)]),
      { cards: true, widths: [12, 14, 52, 9, 13] }));
}

function drawEvents() {
  const text = e => {
    if (e.kind === 'command') return [h('code', {}, e.text.replace('|', ' ').replace('native.admin', 'cluster'), e.subject && ` ${e.subject}`), e.user ? ` by user ${e.user}` : '', h('small', {}, e.remote ? ` from ${e.remote}` : '', ` at node ${nameOf(e.node)}`)];
    return ['start', 'election'].includes(e.kind) ? `node ${nameOf(e.node)} ${e.text}` : e.text;
  };
  renew(events, h('h2', { title: 'Each node remembers the last ones since its start. A command is listed if it was permitted, also if it then failed' }, 'Events ', h('small', {}, 'of nodes and administrators')),
    h('ol', { tabindex: 0, 'aria-label': 'Events' }, state.events.map(e => h('li', { class: e.kind === 'down' && 'bad' }, h('time', {}, moment(e.t)), h('span', {}, text(e))))));
}
