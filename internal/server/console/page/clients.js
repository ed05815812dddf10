// The Clients page, which shows the busiest clients, commands and keys of all nodes and routers.

import { confirmAction, notify } from './dialog.js';
import { h, needsPermission, patchChildren, setChildren, table } from './dom.js';
import { findingItems } from './findings.js';
import { bytes, count, pluralize, rate, seconds } from './format.js';
import { get, poll, postChange } from './server.js';
import { health, state } from './state.js';

// A backlog of this many bytes is highlighted. It equals wire.LargeBacklog.
const largeBacklog = 1 << 20;
const maxRows = 25;

const backlog = (c) => c.input_backlog_bytes + c.output_backlog_bytes;
// The server's own order puts large backlogs first, and the other clients by their request rate.
const orders = {
  'backlog and calls': () => 0,
  bytes: (c) => c.received_bytes_per_second + c.sent_bytes_per_second,
  latency: (c) => c.latency_seconds,
  errors: (c) => c.errors_per_second,
  connections: (c) => c.connections,
};

const order = h(
  'select',
  { 'aria-label': 'Order of the clients', onchange: () => show() },
  Object.keys(orders).map((name) => h('option', { value: name }, `Sort by ${name}`)),
);
const content = h('div');
let top;
let failure;

export function open(page) {
  if (!page.firstChild) {
    setChildren(page, h('div', { class: 'bar' }, h('h1', {}, 'Clients'), order), content);
  }
  top = undefined;
  return poll(2000, refresh);
}

async function refresh() {
  if (!state.live.rights.clients) return;
  try {
    top = await get('/console/clients');
    failure = undefined;
  } catch (error) {
    failure = error.message;
  }
  show();
}

const serverName = (server) => (server.router ? `router ${server.name}` : server.name);
const named = (text) => h('code', { class: 'name', title: text }, text);

const loadColumns = ['#calls/s', '#errors/s', '#latency', '#slowest'];
const loadCells = (load) => [
  rate(load.calls_per_second),
  rate(load.errors_per_second),
  seconds(load.latency_seconds),
  seconds(load.max_latency_seconds),
];

const usageColumns = ['#conns', ...loadColumns, '#bytes/s', '#backlog'];
const usageCells = (c) => [
  count(c.connections),
  ...loadCells(c),
  bytes(orders.bytes(c)),
  h(
    'span',
    {
      class: backlog(c) >= largeBacklog && 'bad',
      title: `${bytes(c.output_backlog_bytes)} of output, ${bytes(c.input_backlog_bytes)} of input`,
    },
    bytes(backlog(c)),
  ),
];

const card = (name, title, explanation, ...children) =>
  h('section', { class: `card ${name}` }, h('h2', { title: explanation }, title), children);

export function show() {
  order.hidden = !state.live.rights.clients;
  if (order.hidden) {
    patchChildren(content, needsPermission('clients and their load', 'INFO or CLIENT LIST'));
    return;
  }
  const { tone, reasons } = health();
  const unknown = (top?.servers ?? []).filter((server) => server.unknown);
  const warnings = [
    ...(failure ? [`Cannot update the figures: ${failure}.`] : []),
    ...unknown.map((s) => `The load of ${serverName(s)} is unknown: ${s.unknown}.`),
  ];
  patchChildren(
    content,
    h(
      'ul',
      { class: 'reasons' },
      reasons.map((reason) => h('li', { class: tone }, reason)),
      findingItems(state.cluster),
      warnings.map((warning) => h('li', { class: 'odd' }, warning)),
    ),
    top
      ? [clientsCard(), h('div', { class: 'two' }, commandsCard(), keysCard()), serversCard()]
      : !failure && h('p', {}, 'Measuring…'),
  );
}

function clientsCard() {
  const { rights, advice } = state.live;
  const value = orders[order.value];
  const clients = top.clients.toSorted((a, b) => value(b) - value(a));
  const row = (c) => [
    c.name ? named(c.name) : h('i', {}, 'unnamed'),
    named(c.user || '–'),
    named(c.host),
    ...usageCells(c),
    h('span', { class: 'name', title: c.servers.join(', ') }, c.servers.join(', ')),
    ...(rights.disconnect
      ? [h('button', { class: 'link', onclick: () => disconnect(c) }, 'Disconnect')]
      : []),
  ];
  return card(
    'clients',
    'Busiest clients',
    'Connections with the same name, user and host count as one client',
    table(
      ['name', 'user', 'host', ...usageColumns, 'servers', ...(rights.disconnect ? [''] : [])],
      clients.map(row),
      {
        cards: true,
        keys: clients.map((c) => JSON.stringify([c.name, c.user, c.host])),
        widths: [15, 8, 11, 6, 7, 7, 7, 7, 7, 7, 10, 8],
        empty: top.clients_hidden ? `Hidden: ${top.clients_hidden}.` : 'No clients are connected.',
      },
    ),
    top.more_clients && h('p', { class: 'missing' }, 'Less busy clients are not listed.'),
    rights.administrator &&
      rights.read &&
      advice &&
      h('p', { class: 'missing advice' }, `You cannot disconnect clients, because ${advice}.`),
  );
}

const commandsCard = () =>
  card(
    'commands',
    'Busiest commands',
    'What clients sent, without the commands that scripts call',
    table(
      ['command', ...loadColumns],
      top.commands.slice(0, maxRows).map((c) => [named(c.name), ...loadCells(c)]),
      { cards: true, widths: [32, 17, 17, 17, 17], empty: 'No commands are being sent.' },
    ),
  );

const keysCard = () =>
  card(
    'keys',
    'Busiest keys',
    'Estimated by sampling. Only keys that you have permission to access are shown',
    table(
      ['key', '#reads/s', '#writes/s'],
      top.keys
        .slice(0, maxRows)
        .map((k) => [named(k.name), rate(k.reads_per_second), rate(k.writes_per_second)]),
      {
        cards: true,
        widths: [60, 20, 20],
        empty: top.keys_hidden ? `Hidden: ${top.keys_hidden}.` : 'No keys have been sampled.',
      },
    ),
  );

const serversCard = () =>
  card(
    'servers',
    'Servers',
    'The load that each node and router receives from its own clients',
    table(
      ['server', ...usageColumns],
      top.servers.map((s) => [
        named(serverName(s)),
        ...(s.unknown ? usageColumns.map(() => 'unknown') : usageCells(s)),
      ]),
      { cards: true, widths: [30, 10, 10, 10, 10, 10, 10, 10] },
    ),
  );

function disconnect({ name, user, host }) {
  const question = {
    question: `Disconnect ${name || 'the unnamed client'}?`,
    text:
      `All ${name ? `connections named ${name}` : 'unnamed connections'} from ${host} that are ` +
      `${user ? `logged in as ${user}` : 'not logged in'} will be closed, on all nodes and routers. ` +
      'Most clients reconnect automatically. To keep one out, disable its user.',
    button: 'Disconnect',
    danger: true,
  };
  confirmAction(question, async () => {
    const { closed, missed } = await postChange('/console/disconnect', { name, user, host });
    const unconfirmed = (missed ?? []).map(
      (s) => ` It may still be connected to ${serverName(s)}: ${s.unknown}.`,
    );
    notify(`Closed ${pluralize(closed, 'connection')}.${unconfirmed.join('')}`, Boolean(missed));
  });
}
