// The Overview page. It shows the cluster's health, its nodes and recent events, along with charts
// for the whole cluster or a single node.

import { Chart } from './chart.js';
import { $, h, needsPermission, setChildren, patchChildren, table } from './dom.js';
import { findingItems } from './findings.js';
import { bytes, count, timestamp, percent, rate, seconds } from './format.js';
import {
  commands,
  recentErrors,
  errorCount,
  health,
  latestSample,
  members,
  nameOf,
  series,
  state,
  total,
} from './state.js';

const pair = (key, names) => (s) =>
  names.map((name, i) => ({ name, color: `c${i + 1}`, values: s.map((x) => x[key][i] || null) }));

const line = (name, color, key) => (s) => [{ name, color, values: s.map((x) => x[key]) }];
const commandName = (name) => name.replace('|', ' ');
const perSecond = (v) => `${rate(v)}/s`;

// Handshake and topology commands, and the requests in which a router bundles commands, reveal
// nothing about an application's workload, so they are always counted under "others".
const groupedAsOthers = new Set([
  'others',
  'hello',
  'auth',
  'client|setinfo',
  'native.COMMAND',
  'native.PING',
  'native.ROUTER',
  'native.TOPOLOGY',
]);

// Builds a series for each of the busiest commands in the visible time range, and sums the
// remaining commands into one series.
const byCommand = (key, colors) => (samples) => {
  const sums = {};
  for (const s of samples) {
    for (const [name, v] of Object.entries(s[key])) sums[name] = (sums[name] ?? 0) + v;
  }
  const names = Object.keys(sums)
    .filter((name) => !groupedAsOthers.has(name))
    .sort((a, b) => sums[b] - sums[a] || a.localeCompare(b));
  // The nodes themselves already report rare commands as "others".
  const rest = [
    ...names.slice(colors.length),
    ...[...groupedAsOthers].filter((name) => sums[name]),
  ];
  const lines = names
    .slice(0, colors.length)
    .map((name, i) => ({ name, color: colors[i], values: samples.map((s) => s[key][name] ?? 0) }));
  if (rest.length) {
    lines.push({
      name: 'others',
      color: 'c6',
      values: samples.map((s) => total(rest.map((name) => s[key][name] ?? 0))),
    });
  }
  return lines.length ? lines : [{ name: 'none', color: 'c6', values: samples.map(() => 0) }];
};

const charts = [
  new Chart({
    title: 'Operations',
    note: 'Client calls per second, by command',
    unit: perSecond,
    series: byCommand('operations', ['c1', 'c2', 'c3', 'c5']),
    stacked: true,
    least: 10,
  }),
  new Chart({
    title: 'Errors',
    note: 'Error replies per second, by command. Includes redirects to other nodes',
    unit: perSecond,
    series: byCommand('errors', ['c4', 'c2', 'c5']),
    stacked: true,
  }),
  new Chart({
    title: 'Latency',
    of: 'slowest node',
    note:
      'Time spent in the server, including the time to make writes durable. ' +
      'Estimated from coarse histogram buckets',
    unit: seconds,
    series: pair('latency', ['p50', 'p99']),
    log: true,
  }),
  new Chart({
    title: 'Memory',
    of: 'all replicas',
    note: 'Memory used by data',
    unit: bytes,
    base: 1024,
    least: 1 << 20,
    series: (s) => [
      ...line('data', 'c1', 'memory')(s),
      ...(s.some((x) => x.limit) ? [{ ...line('limit', 'c4', 'limit')(s)[0], dashed: true }] : []),
    ],
  }),
  new Chart({
    title: 'CPU',
    of: 'busiest node',
    note: 'CPU usage of the server process, where 100% is one core',
    unit: percent,
    series: line('process', 'c1', 'cpu'),
  }),
  new Chart({
    title: 'Free disk',
    of: 'fullest node',
    note: 'Free space on the disk that holds the data directory',
    unit: bytes,
    base: 1024,
    least: 1 << 20,
    series: line('free', 'c3', 'free_disk'),
  }),
  new Chart({
    title: 'Fsync',
    of: 'slowest node',
    note: 'Time to flush the log to disk',
    unit: seconds,
    series: pair('fsync', ['p50', 'p99']),
    log: true,
  }),
  new Chart({
    title: 'Replication lag',
    of: 'worst live node',
    note: 'Log entries that the slowest follower is missing, and entries not yet applied',
    unit: count,
    least: 10,
    series: (s) =>
      ['slowest follower', 'not applied'].map((name, i) => ({
        name,
        color: `c${i + 1}`,
        values: s.map((x) => x.lag[i]),
      })),
  }),
  new Chart({
    title: 'Evictions',
    note:
      'Keys that expired or were evicted at the memory limit. ' +
      'If the eviction setting is off, writes are rejected instead',
    unit: perSecond,
    series: (s) =>
      [
        line('evicted', 'c2', 'evicted'),
        line('expired', 'c1', 'expired'),
        line('rejected writes', 'c4', 'refused'),
      ].flatMap((f) => f(s)),
  }),
  new Chart({
    title: 'Connections',
    note: 'Client connections by protocol',
    unit: count,
    stacked: true,
    least: 5,
    series: (s) =>
      ['resp', 'native', 'unknown'].map((name, i) => ({
        name: name === 'unknown' ? 'no request yet' : name,
        color: `c${i + 1}`,
        values: s.map((x) => x.connections[name] ?? 0),
      })),
  }),
  new Chart({
    title: 'Network',
    note: 'Traffic to and from clients',
    unit: (v) => `${bytes(v)}/s`,
    base: 1024,
    least: 1024,
    series: (s) =>
      ['received', 'sent'].map((name, i) => ({
        name,
        color: `c${i + 1}`,
        values: s.map((x) => x.network[i]),
      })),
  }),
];

const rangeMinutes = [1, 5, 15, 60];
let minutes = 5;
const rangeButtons = rangeMinutes.map((m) =>
  h(
    'button',
    {
      onclick: () => {
        minutes = m;
        show();
      },
    },
    m === 60 ? '1 h' : `${m} min`,
  ),
);

const nodeSelect = h('select', { 'aria-label': 'Nodes to chart', onchange: () => show() });
const summary = h('section', { class: 'card summary' });
const events = h('section', { class: 'card events' });
const missing = h('p', { class: 'odd missing' });
const about = h('dl');
const calls = h('div', { class: 'card calls' });
const failures = h('section', { class: 'card failures' });
// The table of errors follows the charts, so that it cannot push them off the screen. This line
// shows its newest entry at the top of the page.
const latestFailure = h('button', {
  class: 'link latest',
  title: 'Show the latest errors',
  onclick: () => failures.scrollIntoView({ block: 'center' }),
});

export function open(page) {
  if (page.firstChild) return;
  if (!state.live.rights.statistics) {
    setChildren(
      page,
      h('div', { class: 'bar' }, h('h1', {}, 'Overview')),
      needsPermission('charts and events', 'INFO'),
    );
    return;
  }
  setChildren(
    page,
    h('div', { class: 'two top' }, summary, events),
    h(
      'div',
      { class: 'bar' },
      h('div', { class: 'buttons' }, nodeSelect, missing),
      latestFailure,
      h('div', { class: 'choice', role: 'group', 'aria-label': 'Time range' }, rangeButtons),
    ),
    h(
      'section',
      { class: 'charts', 'aria-label': 'Charts' },
      charts.map((c) => c.root),
    ),
    failures,
    h(
      'section',
      { class: 'two' },
      calls,
      h('div', { class: 'card' }, h('h2', {}, 'About this node'), about),
    ),
  );
}

export function show() {
  if ($('overview').hidden || !state.live.rights.statistics) return;
  const nodes = members();
  const unreachable = nodes.filter((node) => !state.nodes.get(node.id)?.reports);
  rangeButtons.forEach((b, i) => b.setAttribute('aria-pressed', rangeMinutes[i] === minutes));
  patchChildren(
    nodeSelect,
    h('option', { value: '' }, 'All nodes'),
    nodes.map((node) =>
      h('option', { key: node.id, value: node.id }, `${node.name} · ${node.addr}`),
    ),
  );
  nodeSelect.hidden = nodes.length < 2;
  missing.textContent = unreachable.length
    ? `No metrics from ${unreachable.map((node) => node.name).join(', ')}`
    : '';
  drawSummary(nodes);
  drawEvents();
  drawFailures();
  const { samples, from, to } = series(minutes, nodeSelect.value);
  for (const c of charts) c.draw(samples, from, to, nodes.length > 1 && !nodeSelect.value);
  patchChildren(
    about,
    state.live.about.map(([name, text]) => [h('dt', {}, name), h('dd', {}, text)]),
  );
  const busy = commands(nodeSelect.value)
    .sort((a, b) => b.rate - a.rate || b.calls - a.calls)
    .filter((c, i) => i < 10 || c.failed);
  patchChildren(
    calls,
    h('h2', {}, 'Commands ', h('small', {}, 'calls and errors since each node started')),
    table(
      ['command', '#per second', '#p50', '#p99', '#calls', '#errors'],
      busy.map((c) => [
        c.name,
        rate(c.rate),
        seconds(c.p50),
        seconds(c.p99),
        count(c.calls),
        c.failed ? h('span', { class: 'bad' }, count(c.failed)) : '0',
      ]),
      {
        cards: true,
        widths: [28, 15, 14, 14, 16, 13],
        empty: 'No commands have been counted yet.',
      },
    ),
  );
}

function drawSummary(nodes) {
  const { text, tone, reasons } = health();
  const { cluster, live } = state;
  const failed = errorCount(minutes);
  const samples = nodes.map((node) => latestSample(node.id)).filter(Boolean);
  const sum = (value, format) => (samples.length ? format(total(samples.map(value))) : '–');
  const operations = (s) => total(Object.values(s.operations));
  const keys =
    !cluster || cluster.verdict === 'unavailable'
      ? '–'
      : count(cluster.alone ? live.facts.node.keys : cluster.keys);
  const statistic = (value, name, tone) => h('li', {}, h('strong', { class: tone }, value), name);
  const row = (node) => {
    const s = latestSample(node.id);
    const figures = s
      ? [
          rate(operations(s)),
          bytes(s.memory),
          percent(s.cpu),
          s.free_disk === null ? '–' : bytes(s.free_disk),
        ]
      : ['–', '–', '–', '–'];
    return [
      [h('b', {}, node.name), ` ${node.addr}`],
      h('span', { class: { active: 'good', down: 'bad' }[node.state] ?? 'odd' }, node.state),
      ...figures,
    ];
  };
  const subject = nodes.length > 1 ? 'Cluster' : 'Node';
  summary.className = `card summary is-${tone}`;
  patchChildren(
    summary,
    h('h1', {}, subject, ': ', h('span', { class: tone }, text)),
    h(
      'ul',
      { class: 'reasons' },
      reasons.map((r) => h('li', { class: tone }, r)),
      findingItems(cluster),
      (cluster?.notes ?? []).map((note) => h('li', {}, note)),
    ),
    h(
      'ul',
      { class: 'figures' },
      statistic(sum(operations, rate), 'operations/s'),
      statistic(count(failed), `errors in ${minutes} min`, failed > 0 && 'bad'),
      statistic(keys, 'keys'),
      statistic(
        sum((s) => s.memory, bytes),
        nodes.length > 1 ? 'in all replicas' : 'memory',
      ),
    ),
    table(
      ['node', 'state', '#operations/s', '#memory', '#CPU', '#free disk'],
      nodes.toSorted((a, b) => (b.state === 'down') - (a.state === 'down')).map(row),
      { cards: true, widths: [34, 11, 16, 14, 11, 14] },
    ),
  );
}

function drawFailures() {
  const latest = recentErrors(minutes, nodeSelect.value).slice(0, 10);
  const { administrator, read } = state.live.rights;
  failures.hidden = latest.length === 0;
  latestFailure.hidden = failures.hidden;
  if (failures.hidden) return;
  latestFailure.textContent = `Latest error: ${commandName(latest[0].command)}: ${latest[0].text}`;
  patchChildren(
    failures,
    h(
      'h2',
      {},
      'Latest errors ',
      h(
        'small',
        {},
        administrator && read
          ? 'counted since each node started'
          : 'only error codes are shown, because messages can contain data',
      ),
    ),
    table(
      ['last seen', 'command', 'error', '#count', 'node'],
      latest.map((error) => [
        timestamp(error.t),
        commandName(error.command),
        h('code', {}, error.text),
        count(error.count),
        nameOf(error.node),
      ]),
      { cards: true, widths: [12, 14, 52, 9, 13] },
    ),
  );
}

// Returns the command that caused an event. Administrative requests come from the subcommands of
// "vega-client cluster", except for the announcements of commands that write data in bulk.
function commandLine({ text, subject = '' }) {
  if (text !== 'native.admin') return `${commandName(text)} ${subject}`.trim();
  return /^(undo|load|restore|follow|promote)\b/.test(subject) ? subject : `cluster ${subject}`;
}

function drawEvents() {
  const text = (event) => {
    if (event.kind === 'command') {
      return [
        h('code', {}, commandLine(event)),
        event.user ? ` by user ${event.user}` : '',
        h(
          'small',
          {},
          event.remote ? ` from ${event.remote}` : '',
          ` at node ${nameOf(event.node)}`,
        ),
      ];
    }
    return ['start', 'election'].includes(event.kind)
      ? `node ${nameOf(event.node)} ${event.text}`
      : event.text;
  };
  patchChildren(
    events,
    h(
      'h2',
      {
        title:
          'Each node keeps its most recent events since startup. ' +
          'Permitted commands are listed even if they failed',
      },
      'Events ',
      h('small', {}, 'from nodes and administrators'),
    ),
    h(
      'ol',
      { tabindex: 0, 'aria-label': 'Events' },
      state.events.map((event) =>
        h(
          'li',
          { key: event.name, class: event.kind === 'down' && 'bad' },
          h('time', {}, timestamp(event.t)),
          h('span', {}, text(event)),
        ),
      ),
    ),
  );
}
