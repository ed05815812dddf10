// The Activity page, which shows the hot keys and slow requests from all nodes.

import { h, needsPermission, setChildren, patchChildren, table } from './dom.js';
import { timeOfDay, rate, seconds } from './format.js';
import { poll, get } from './server.js';
import { members, state } from './state.js';

const hot = h('section', { class: 'card hot' });
const slow = h('section', { class: 'card slow' });
let openedAt;

export function open(page) {
  if (!page.firstChild) {
    setChildren(page, h('div', { class: 'bar' }, h('h1', {}, 'Activity')), slow, hot);
  }
  openedAt = Date.now();
  return poll(2000, () =>
    Promise.all([refresh(hot, hotHeading, hotKeys), refresh(slow, slowHeading, slowRequests)]),
  );
}

const hotHeading = ['Hot keys', 'Estimated from a sample of the commands in the last few seconds'];
const slowHeading = ['Slow requests', 'Only keys that you have permission to access are shown'];

// Redraws a card with the result of load. An error replaces the content, which would be out of date.
async function refresh(card, [heading, title], load) {
  const content = await load().catch((error) =>
    h('p', { class: 'bad' }, `Cannot update this list: ${error.message}.`),
  );
  patchChildren(card, h('h2', { title }, heading), content);
}

// Sums the hot key rates across the nodes' reports, and returns the 25 busiest keys.
function merge(reports) {
  const hot = new Map();
  for (const key of Object.values(reports).flatMap((r) => r.hot ?? [])) {
    const { reads = 0, writes = 0 } = hot.get(key.key) ?? {};
    hot.set(key.key, { ...key, reads: reads + key.reads, writes: writes + key.writes });
  }
  return [...hot.values()].sort((a, b) => b.reads + b.writes - a.reads - a.writes).slice(0, 25);
}

async function hotKeys() {
  const { statistics, read } = state.live.rights;
  if (!statistics) return needsPermission('hot keys', 'INFO');
  if (!read) {
    return h('p', { class: 'none' }, 'The "console" setting limits this console to statistics.');
  }
  const reports = await get('/console/activity');
  const keys = merge(reports);
  const maxRate = Math.max(...keys.map((key) => key.reads + key.writes), 1);
  const bar = (key) => {
    const element = h('i');
    element.style.width = `${((key.reads + key.writes) / maxRate) * 100}%`;
    return h('span', { class: 'progress' }, element);
  };
  return [
    members()
      .filter((node) => !reports[node.id])
      .map((node) => h('p', { class: 'odd missing' }, `No data from node ${node.name}.`)),
    table(
      ['key', '', '#reads/s', '#writes/s'],
      keys.map((key) => [
        h('code', { class: 'name' }, key.name),
        bar(key),
        rate(key.reads),
        rate(key.writes),
      ]),
      {
        cards: true,
        widths: [46, 22, 16, 16],
        empty: Date.now() - openedAt < 5000 ? 'Counting…' : 'There are no hot keys to show.',
      },
    ),
  ];
}

// Returns the table row for a request, which represents a group of request.times similar requests.
function slowRow(request) {
  const keys = [
    ...(request.keys ?? []).map((key) => key.name),
    ...(request.more_keys ? ['…'] : []),
  ].join(' ');
  const runs = request.attempts
    ? [seconds(request.running_seconds), seconds(request.waiting_seconds), request.attempts]
    : ['–', '–', '–'];
  return [
    timeOfDay(request.time_ms),
    [request.command, request.times > 1 && h('small', {}, ` × ${request.times}`)],
    h('code', {}, request.scripts?.join(' ') ?? '–'),
    h('code', {}, keys || '–'),
    seconds(request.seconds),
    ...runs,
    [request.node, request.ran_at && ` → ${request.ran_at}`],
    request.forwarded ? 'another node' : request.client_addr,
  ];
}

async function slowRequests() {
  const all = await get('/console/slow');
  if (!all) return needsPermission('slow requests', 'SLOWLOG GET');
  const identity = (r) => JSON.stringify([r.command, r.scripts, r.keys, r.node, r.client_addr]);
  // Group similar consecutive requests, because a disk stall delays many commands at the same time.
  const groups = [];
  for (const r of all.requests ?? []) {
    const last = groups.at(-1);
    if (!last || identity(last) !== identity(r) || last.time_ms - r.time_ms >= 1000) {
      groups.push({ ...r, times: 1 });
    } else {
      groups[groups.length - 1] = {
        ...(r.seconds > last.seconds ? r : last),
        times: last.times + 1,
      };
    }
  }
  return [
    Object.entries(all.missing ?? {}).map(([node, reason]) =>
      h('p', { class: 'odd missing' }, `No data from node ${node}: ${reason}.`),
    ),
    table(
      [
        'time',
        'command',
        'script or function',
        'keys',
        '#duration',
        '#running',
        '#waiting',
        '#attempts',
        'node',
        'client',
      ],
      groups.filter((r, i) => i < 128 || r.running_seconds > r.waiting_seconds).map(slowRow),
      {
        cards: true,
        widths: [7, 9, 16, 17, 7, 7, 7, 7, 12, 11],
        empty: 'The slow log is empty.',
      },
    ),
  ];
}
