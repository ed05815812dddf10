// The Cluster page. It shows the nodes, replica placement and replica moves in progress, and offers
// administrators the actions that change them.

import { backupButton, backupStatus } from './backup.js';
import { h, needsPermission, setChildren, patchChildren, table } from './dom.js';
import { findingItems } from './findings.js';
import { confirmChange } from './dialog.js';
import { bytes, count, pluralize, percent, seconds, duration } from './format.js';
import { ReplicaMap } from './map.js';
import { settingsSection, showSettings } from './settings.js';
import { fetchCluster, latestSample, state as known } from './state.js';

let cluster;
let rights = {};
const map = new ReplicaMap(() => drawSelection());
const head = h('div', { class: 'bar' });
const messages = h('div');
const nodes = h('section', { class: 'card' });
const selection = h('p', { class: 'picked' });
const moves = h('section', { class: 'card moves' });
const differences = h('section', { class: 'card' });
const transactions = h('section', { class: 'card' });
const placement = h(
  'section',
  { class: 'card' },
  h(
    'div',
    { class: 'bar' },
    h('h2', {}, 'Replicas'),
    h(
      'ul',
      { class: 'key', 'aria-label': 'Legend' },
      [
        ['leads', 'leader'],
        ['holds', 'follower'],
        ['learns', 'learner'],
        ['down', 'node is down'],
        ['bad', 'problem'],
      ].map(([c, text]) => h('li', { class: c }, text)),
    ),
  ),
  map.root,
  selection,
);

const button = (text, request, disabled) =>
  h('button', { disabled, onclick: () => confirmChange(request, refresh) }, text);

const members = h(
  'div',
  {},
  nodes,
  placement,
  transactions,
  h('div', { class: 'two' }, moves, differences),
);

export function open(page) {
  if (!page.firstChild) setChildren(page, head, messages, members, settingsSection);
}

export function show() {
  rights = known.live.rights;
  cluster = known.unknown ? null : known.cluster;
  const hasMembers = Boolean(cluster && !cluster.alone);
  patchChildren(
    head,
    h('h1', {}, headline()),
    h(
      'div',
      { class: 'buttons' },
      rights.admin &&
        hasMembers && [
          button('Rebalance', { op: 'rebalance' }),
          cluster.paused
            ? button('Resume moves', { op: 'resume' })
            : button('Pause moves', { op: 'pause' }),
        ],
      backupButton(),
    ),
  );
  patchChildren(
    messages,
    !rights.statistics && needsPermission('the state of the cluster', 'INFO'),
    known.unknown && h('p', { class: 'bad' }, `The cluster state is unknown: ${known.unknown}.`),
    hasMembers && reasons(),
    backupStatus(),
    cluster?.alone && standaloneCard(),
  );
  showSettings(known.cluster ? !known.cluster.alone : !rights.statistics);
  members.hidden = !hasMembers;
  if (!hasMembers) return;
  drawNodes();
  map.show(cluster);
  drawSelection();
  drawTransactions();
  drawMoves();
  drawDifferences();
}

const refresh = () => fetchCluster().then(show);

function headline() {
  if (!cluster) return 'Cluster';
  if (cluster.alone) return 'This is a standalone node';
  const tone = { healthy: 'good', degraded: 'odd', unavailable: 'bad' }[cluster.verdict];
  return ['The cluster is ', h('span', { class: tone }, cluster.verdict), cluster.caveat];
}

const reasons = () =>
  h(
    'ul',
    { class: 'reasons' },
    findingItems(cluster),
    (cluster.notes ?? []).map((note) => h('li', {}, note)),
    rights.administrator && !rights.admin && h('li', {}, known.live.advice),
    !cluster.findings &&
      !cluster.notes &&
      cluster.nodes.length > 1 &&
      h('li', {}, `every partition is available and has ${pluralize(cluster.replicas, 'replica')}`),
  );

const standaloneCard = () =>
  h(
    'p',
    { class: 'card' },
    'This node is not part of a cluster because it has no peer address. ' +
      'To add nodes, restart it with ',
    h('code', {}, '--peer-addr'),
    ' and start the new nodes with ',
    h('code', {}, '--join'),
    '.',
  );

function drawNodes() {
  const isSingleNode = cluster.nodes.length < 2;
  const actions = (node) =>
    node.leaving
      ? 'leaving'
      : [
          node.draining || node.state === 'draining'
            ? button('Cancel drain', { op: 'undrain', node: node.id })
            : button('Drain', { op: 'drain', node: node.id }, isSingleNode),
          button(
            'Remove',
            { op: 'remove', node: node.id, force: node.state === 'down' },
            isSingleNode,
          ),
        ];
  const state = (node) => [
    h(
      'span',
      { class: node.state === 'active' ? 'good' : node.state === 'down' ? 'bad' : 'odd' },
      node.state,
    ),
    node.since_ms && node.state !== 'active'
      ? ` ${duration((cluster.now - node.since_ms) / 1000)}`
      : '',
  ];
  patchChildren(
    nodes,
    h('h2', {}, 'Nodes'),
    table(
      [
        'node',
        'address',
        'state',
        '#leads',
        '#replicas',
        '#keys',
        '#memory',
        '#lag',
        'version',
        ...(rights.admin ? [''] : []),
      ],
      cluster.nodes.map((node) => [
        [
          node.link && !node.self
            ? h('a', { href: node.link, title: `Open the console on ${node.name}` }, node.name)
            : h('b', {}, node.name),
          node.self && ' · this node',
          node.leads_meta &&
            cluster.nodes.length > 1 &&
            h(
              'span',
              {
                class: 'tag',
                title: 'Leads the meta group, which stores membership, placement and settings',
              },
              'meta',
            ),
        ],
        [node.addr, node.zone && ` · ${node.zone}`],
        state(node),
        count(node.leads),
        node.replicas === node.target_replicas
          ? count(node.replicas)
          : `${node.replicas} → ${node.target_replicas}`,
        ...(['down', 'unqueryable', 'returning'].includes(node.state)
          ? ['–', '–', '–']
          : [
              count(node.keys),
              latestSample(node.id) ? bytes(latestSample(node.id).memory) : '–',
              count(node.applied_lag),
            ]),
        h('span', { class: 'version' }, node.version),
        ...(rights.admin ? [h('span', { class: 'buttons' }, actions(node))] : []),
      ]),
      {
        cards: true,
        keys: cluster.nodes.map((node) => node.id),
        widths: rights.admin ? [17, 13, 9, 5, 7, 8, 8, 5, 16, 12] : [19, 16, 11, 6, 8, 9, 9, 6, 16],
      },
    ),
  );
}

function drawSelection() {
  const partition = map.partition();
  if (!partition) {
    patchChildren(selection, 'Select a partition to see its replicas.');
    return;
  }
  const name = (i) => cluster.nodes[i]?.name ?? '–';
  patchChildren(
    selection,
    h('b', {}, `Partition ${partition.n}`),
    ` · led by ${partition.l < 0 ? 'nobody' : name(partition.l)} · followers ${
      partition.r
        .filter((i) => i !== partition.l)
        .map(name)
        .join(', ') || 'none'
    }`,
    partition.s && [' · ', h('span', { class: partition.v ? 'bad' : '' }, partition.s)],
    rights.admin &&
      partition.r
        .filter((i) => i !== partition.l)
        .map((i) =>
          button(`Make ${name(i)} leader`, {
            op: 'transfer',
            partition: partition.n,
            node: cluster.nodes[i].id,
          }),
        ),
  );
}

function drawTransactions() {
  const stats = cluster.transactions;
  const lines = cluster.transaction_lines;
  transactions.hidden = !lines;
  if (!lines) return;
  const patterns = (list) => (list ? h('code', {}, list.join(' ')) : '–');
  // Omit batches that have been pending for less than a second, because they are routine.
  const slow = (stats.pending ?? []).filter((batch) => batch.age_ms >= 1000);
  patchChildren(
    transactions,
    h('h2', {}, 'Cross-partition transactions'),
    h(
      'ul',
      { class: 'reasons' },
      lines.map((line) => h('li', {}, line)),
    ),
    slow.length > 0 &&
      table(
        ['pending batch', '#age', 'partitions', 'locked partitions'],
        slow.map((batch) => [
          batch.id,
          seconds(batch.age_ms / 1000),
          batch.participants.join(', '),
          batch.locked.join(', '),
        ]),
        { cards: true, widths: [22, 10, 34, 34] },
      ),
    stats.crossings &&
      table(
        ['top requests', '#share', 'keys', 'with a hash tag'],
        stats.crossings.map((c) => [
          c.request,
          percent(Math.min(1, c.writes / stats.recent.writes_across)),
          patterns(c.keys),
          patterns(c.tagged),
        ]),
        { cards: true, widths: [22, 10, 34, 34] },
      ),
  );
}

function drawMoves() {
  const name = (id) => cluster.nodes.find((node) => node.id === id)?.name ?? '–';
  const bar = (move) => {
    const e = h('i');
    e.style.width = `${move.percent}%`;
    return h(
      'span',
      { class: 'progress', role: 'progressbar', 'aria-valuenow': Math.round(move.percent) },
      e,
    );
  };
  patchChildren(
    moves,
    h(
      'h2',
      {},
      'Moves',
      cluster.moves_more > 0 && h('small', {}, ` and ${count(cluster.moves_more)} more queued`),
    ),
    table(
      ['partition', 'from → to', 'step', 'progress', '#copied', '#rate', '#time left'],
      (cluster.moves ?? []).map((move) => [
        move.partition,
        `${name(move.from)} → ${name(move.to)}`,
        move.step,
        bar(move),
        move.bytes_total ? bytes(move.bytes_done) : '–',
        `${bytes(move.bytes_per_second)}/s`,
        move.seconds_left < 0 ? '–' : duration(move.seconds_left),
      ]),
      {
        cards: true,
        widths: [10, 24, 13, 16, 15, 11, 11],
        empty: cluster.paused ? 'Moves are paused.' : 'No replicas are being moved.',
      },
    ),
  );
}

function drawDifferences() {
  const list = [...(cluster.differences ?? [])];
  const jumps = cluster.nodes.some((node) => node.clock_jumps);
  if (jumps) {
    list.push({
      name: 'clock jumps since startup',
      values: Object.fromEntries(cluster.nodes.map((node) => [node.id, node.clock_jumps ?? 0])),
    });
  }
  patchChildren(
    differences,
    h('h2', {}, 'Differences between nodes'),
    table(
      ['', ...cluster.nodes.map((node) => node.name)],
      list.map((difference) => [
        difference.name,
        ...cluster.nodes.map((node) => difference.values[node.id] ?? '–'),
      ]),
      { empty: 'All reachable nodes have the same version and settings, and no clock has jumped.' },
    ),
  );
}
