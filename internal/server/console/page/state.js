// Holds the console's view of the cluster, and aggregates metrics across nodes. Every page reads
// this state, and main.js refreshes it.

import { toneOf } from './findings.js';
import { get } from './server.js';

const maxSamples = 3700;
const maxEvents = 500;

// The last known name of every node seen since the page was loaded, keyed by node ID.
const names = new Map();

export const state = {
  // The most recent response from /console/live.
  live: null,
  // The most recent response from /console/cluster.
  cluster: null,
  // The error from the last request to /console/live, or empty if it succeeded.
  offline: '',
  // The error from the last request to /console/cluster, or empty if it succeeded.
  unknown: '',
  // Maps each node ID to { samples, commands, errors, since, shift, reports }.
  nodes: new Map(),
  // Events from all nodes, newest first.
  events: [],
};

export async function fetchLive() {
  try {
    state.live = await get(
      `/console/live?${[...state.nodes].map(([id, n]) => `${id}=${n.since}`).join('&')}`,
    );
    state.offline = '';
  } catch (error) {
    state.offline = error.message;
    return;
  }
  for (const node of state.nodes.values()) node.reports = false;
  for (const [id, report] of Object.entries(state.live.reports ?? {})) mergeReport(id, report);
}

export async function fetchCluster() {
  if (!state.live?.rights.statistics) return;
  try {
    state.cluster = await get('/console/cluster');
    for (const n of state.cluster.nodes ?? []) names.set(n.id, n.name);
    state.unknown = '';
  } catch (error) {
    state.unknown = error.message;
  }
}

// Returns the current time according to the node that serves the page.
export const now = () => state.live.reports[state.live.facts.node.node_id].now;

// Merges a node's report into the state. If the node's clock differs from the serving node's clock
// by more than network delay can explain, the report's timestamps are shifted to compensate.
function mergeReport(id, report) {
  if (!state.nodes.has(id)) state.nodes.set(id, { samples: [], since: 0 });
  const node = state.nodes.get(id);
  const clockSkew = now() - report.now;
  const samples = report.samples ?? [];
  node.shift = Math.abs(clockSkew) > 3000 ? clockSkew : 0;
  node.reports = true;
  node.commands = report.commands ?? [];
  node.errors = (report.errors ?? []).map((e) => ({ ...e, t: e.t + node.shift, node: id }));
  node.since = Math.min(samples.at(-1)?.t ?? node.since, report.now);
  node.samples = node.samples
    .concat(samples.map((sample) => ({ ...sample, t: sample.t + node.shift })))
    .slice(-maxSamples);
  const known = new Set(state.events.map((e) => e.name));
  const times = {};
  for (const e of report.events ?? []) {
    const text = id + JSON.stringify(e);
    const name = text + (times[text] = (times[text] ?? 0) + 1);
    if (!known.has(name)) state.events.unshift({ ...e, t: e.t + node.shift, node: id, name });
  }
  state.events = state.events.sort((a, b) => b.t - a.t).slice(0, maxEvents);
}

// Returns the nodes in the cluster. For a standalone node, it returns only that node.
export function members() {
  const { node } = state.live.facts;
  return (
    state.cluster?.nodes ?? [
      { id: node.node_id, name: node.name, addr: node.addr, state: 'active', self: true },
    ]
  );
}

// Returns a node's name. This also works for nodes that were removed while the page was open,
// because their events are still displayed.
export const nameOf = (id) =>
  members().find((n) => n.id === id)?.name ?? names.get(id) ?? id.slice(0, 8);

export const total = (values) => values.reduce((sum, v) => sum + v, 0);

// Returns a node's latest sample, or undefined if the node is not currently reporting.
export const latestSample = (id) =>
  state.nodes.get(id)?.reports ? state.nodes.get(id).samples.at(-1) : undefined;

// Returns the node whose ID is nodeId, or all nodes if nodeId is empty. The functions below
// interpret their nodeId parameter in the same way.
const selectNodes = (nodeId) =>
  [...state.nodes].filter(([id]) => !nodeId || id === nodeId).map(([, node]) => node);

// Returns the error messages from the given number of most recent minutes, newest first.
export const recentErrors = (minutes, nodeId) =>
  selectNodes(nodeId)
    .flatMap((n) => n.errors)
    .filter((e) => e.t > now() - minutes * 60000)
    .sort((a, b) => b.t - a.t);

// Returns the number of error replies in the given number of most recent minutes.
export function errorCount(minutes, nodeId) {
  const from = now() - minutes * 60000;
  return Math.round(
    total(
      selectNodes(nodeId).flatMap((n) =>
        n.samples
          .filter((sample) => sample.t > from)
          .map((sample) => total(Object.values(sample.errors)) * sample.seconds),
      ),
    ),
  );
}

// Returns recent samples, resampled to a common time grid and combined across nodes. Rates and
// sizes are summed. Latency, lag and CPU usage come from the worst node, because their sums would
// be meaningless.
export function series(minutes, nodeId) {
  const nodes = selectNodes(nodeId);
  const step = Math.max(1000, minutes * 200);
  const points = new Map();
  const ends = nodes.filter((n) => n.reports && n.samples.length).map((n) => n.samples.at(-1).t);
  const to = Math.max(Math.min(now(), ...ends), now() - 6000);
  const from = to - minutes * 60000;
  for (const node of nodes) {
    // Maps the end time of each grid step to the samples that overlap it, along with the length of
    // each overlap in milliseconds.
    const parts = new Map();
    for (const sample of node.samples) {
      const begin = Math.max(sample.t - sample.seconds * 1000, from - step);
      const end = Math.min(sample.t, to);
      for (
        let t = (Math.floor(begin / step) + 1) * step;
        begin < end && t - step < end;
        t += step
      ) {
        if (!parts.has(t)) parts.set(t, []);
        parts.get(t).push([sample, Math.min(end, t) - Math.max(begin, t - step)]);
      }
    }
    for (const [t, list] of parts) {
      if (!points.has(t)) points.set(t, emptySample(Math.min(t, to)));
      const covered = total(list.map(([, ms]) => ms));
      for (const [sample, ms] of list) addSample(points.get(t), sample, ms / covered);
    }
  }
  return { from, to, samples: [...points.values()].sort((a, b) => a.t - b.t) };
}

const emptySample = (t) => ({
  t,
  operations: {},
  errors: {},
  connections: {},
  network: [0, 0],
  latency: [0, 0],
  fsync: [0, 0],
  lag: [0, 0],
  memory: 0,
  limit: 0,
  evicted: 0,
  expired: 0,
  refused: 0,
  cpu: 0,
  free_disk: null,
});

function addSample(sum, sample, weight) {
  for (const name of ['memory', 'limit', 'evicted', 'expired', 'refused']) {
    sum[name] += sample[name] * weight;
  }
  for (const name of ['operations', 'errors', 'connections', 'network']) {
    for (const [key, v] of Object.entries(sample[name])) {
      sum[name][key] = (sum[name][key] ?? 0) + v * weight;
    }
  }
  for (const name of ['latency', 'fsync', 'lag']) {
    sum[name] = sum[name].map((v, i) => Math.max(v, sample[name][i]));
  }
  sum.cpu = Math.max(sum.cpu, sample.cpu);
  if (sample.free_disk !== null) {
    sum.free_disk = Math.min(sum.free_disk ?? Infinity, sample.free_disk);
  }
}

// Returns per-command statistics, combined across the nodes that are currently reporting.
export function commands(nodeId) {
  const all = new Map();
  for (const command of selectNodes(nodeId)
    .filter((n) => n.reports)
    .flatMap((n) => n.commands)) {
    const sum = all.get(command.name) ?? {
      name: command.name,
      rate: 0,
      calls: 0,
      failed: 0,
      p50: 0,
      p99: 0,
    };
    for (const name of ['rate', 'calls', 'failed']) sum[name] += command[name];
    for (const name of ['p50', 'p99']) sum[name] = Math.max(sum[name], command[name]);
    all.set(command.name, sum);
  }
  return [...all.values()];
}

// Returns a short description of the cluster's health, the tone (color) in which to display it, and
// the reasons for any problem that the cluster's findings do not cover.
export function health() {
  const { live, cluster, offline, unknown } = state;
  if (offline) {
    return {
      text: 'not responding',
      tone: 'bad',
      reasons: [`${offline}, so the metrics below are out of date`],
    };
  }
  const localReasons = live.state === 'ready' ? [] : [`this node is ${live.state}`];
  if (!live.rights.statistics) return { text: live.state, tone: 'none', reasons: localReasons };
  if (unknown) return { text: 'state unknown', tone: 'bad', reasons: [...localReasons, unknown] };
  if (!cluster) return { text: 'contacting nodes…', tone: 'none', reasons: localReasons };
  const describe = (text) =>
    cluster.refuses_writes && text !== 'unavailable'
      ? 'rejecting writes'
      : cluster.standby
        ? `${text}, read-only standby`
        : text;
  const reasons = localReasons;
  const tones = (cluster.findings ?? []).map(toneOf);
  const worst = ['bad', 'odd'].find((tone) => tones.includes(tone));
  const caveat = worst && !cluster.refuses_writes ? ', but needs attention' : '';
  if (cluster.alone || (cluster.nodes.length === 1 && cluster.verdict === 'healthy')) {
    return {
      text: describe(live.state) + caveat,
      tone: reasons.length ? 'bad' : (worst ?? 'good'),
      reasons,
    };
  }
  const up = cluster.nodes.filter((n) => n.state !== 'down').length;
  const tone = worst ?? (reasons.length || cluster.verdict !== 'healthy' ? 'odd' : 'good');
  return {
    text: describe(cluster.verdict) + (cluster.verdict === 'healthy' ? caveat : ''),
    nodes: `${up} of ${cluster.nodes.length} nodes up`,
    tone,
    reasons,
  };
}
