// What the page knows about the cluster, and the sums of all nodes. Every page reads it; main.js keeps it up to date.
import { get } from './server.js';

const samplesKept = 3700, eventsKept = 500;

const names = new Map(); // by id: the last name of each node that the page has seen

export const state = {
  live: null, // the last reply of /console/live
  cluster: null, // the last reply of /console/cluster
  offline: '', // why there is no newer live
  unknown: '', // why there is no newer cluster
  nodes: new Map(), // by id: { samples, commands, since, shift, reports }
  events: [], // the newest first
};

export async function fetchLive() {
  try {
    state.live = await get(`/console/live?${[...state.nodes].map(([id, n]) => `${id}=${n.since}`).join('&')}`);
    state.offline = '';
  } catch (error) {
    state.offline = error.message;
    return;
  }
  for (const node of state.nodes.values()) node.reports = false;
  for (const [id, report] of Object.entries(state.live.reports)) take(id, report);
}

export async function fetchCluster() {
  try {
    state.cluster = await get('/console/cluster');
    for (const n of state.cluster.nodes ?? []) names.set(n.id, n.name);
    state.unknown = '';
  } catch (error) {
    state.unknown = error.message;
  }
}

// now is the time by the clock of the node that serves the page.
export const now = () => state.live.reports[state.live.facts.node.node_id].now;

// take adds a node's report. Its times are shifted if its clock differs by more than a reply can take.
function take(id, report) {
  if (!state.nodes.has(id)) state.nodes.set(id, { samples: [], since: 0 });
  const node = state.nodes.get(id), behind = now() - report.now, samples = report.samples ?? [];
  node.shift = Math.abs(behind) > 3000 ? behind : 0;
  node.reports = true;
  node.commands = report.commands ?? [];
  node.errors = (report.errors ?? []).map(e => ({ ...e, t: e.t + node.shift, node: id }));
  node.since = Math.min(samples.at(-1)?.t ?? node.since, report.now);
  node.samples = node.samples.concat(samples.map(s => ({ ...s, t: s.t + node.shift }))).slice(-samplesKept);
  const known = new Set(state.events.map(e => e.name)), times = {};
  for (const e of report.events ?? []) {
    const text = id + JSON.stringify(e), name = text + (times[text] = (times[text] ?? 0) + 1);
    if (!known.has(name)) state.events.unshift({ ...e, t: e.t + node.shift, node: id, name });
  }
  state.events = state.events.sort((a, b) => b.t - a.t).slice(0, eventsKept);
}

// members returns the nodes of the cluster. A node that is alone is its only member.
export function members() {
  const { node } = state.live.facts;
  return state.cluster?.nodes ?? [{ id: node.node_id, name: node.name, addr: node.addr, state: 'active', self: true }];
}

// nameOf also knows the nodes that were removed while the page was open, because their events stay.
export const nameOf = id => members().find(n => n.id === id)?.name ?? names.get(id) ?? id.slice(0, 8);
export const total = values => values.reduce((sum, v) => sum + v, 0);

// latest returns the last sample of a node, unless the node does not report now.
export const latest = id => state.nodes.get(id)?.reports ? state.nodes.get(id).samples.at(-1) : undefined;

const chosen = only => [...state.nodes].filter(([id]) => !only || id === only).map(([, node]) => node);

// errorTexts returns the error messages that occurred in the last minutes, the newest first, of one node or of all.
export const errorTexts = (minutes, only) => chosen(only).flatMap(n => n.errors).filter(e => e.t > now() - minutes * 60000).sort((a, b) => b.t - a.t);

// errors returns the number of error replies in the last minutes, of one node or of all.
export function errors(minutes, only) {
  const from = now() - minutes * 60000;
  return Math.round(total(chosen(only).flatMap(n => n.samples.filter(s => s.t > from).map(s => total(Object.values(s.errors)) * s.seconds))));
}

// series returns the samples of the last minutes on one time grid, of one node or of all together. Rates and sizes are
// added. Latency, lag and CPU are those of the worst node, because their sum would mean nothing.
export function series(minutes, only) {
  const nodes = chosen(only), step = Math.max(1000, minutes * 200), points = new Map();
  const ends = nodes.filter(n => n.reports && n.samples.length).map(n => n.samples.at(-1).t);
  const to = Math.max(Math.min(now(), ...ends), now() - 6000), from = to - minutes * 60000;
  for (const node of nodes) {
    const parts = new Map(); // by the end of a step: the samples in that step, and for how many ms
    for (const s of node.samples) {
      const begin = Math.max(s.t - s.seconds * 1000, from - step), end = Math.min(s.t, to);
      for (let t = (Math.floor(begin / step) + 1) * step; begin < end && t - step < end; t += step) {
        if (!parts.has(t)) parts.set(t, []);
        parts.get(t).push([s, Math.min(end, t) - Math.max(begin, t - step)]);
      }
    }
    for (const [t, list] of parts) {
      if (!points.has(t)) points.set(t, empty(Math.min(t, to)));
      const covered = total(list.map(([, ms]) => ms));
      for (const [s, ms] of list) add(points.get(t), s, ms / covered);
    }
  }
  return { from, to, samples: [...points.values()].sort((a, b) => a.t - b.t) };
}

const empty = t => ({ t, operations: {}, errors: {}, connections: {}, network: [0, 0], latency: [0, 0], fsync: [0, 0], lag: [0, 0],
  memory: 0, limit: 0, evicted: 0, expired: 0, refused: 0, cpu: 0, free_disk: null });

function add(sum, s, weight) {
  for (const name of ['memory', 'limit', 'evicted', 'expired', 'refused']) sum[name] += s[name] * weight;
  for (const name of ['operations', 'errors', 'connections', 'network']) {
    for (const [key, v] of Object.entries(s[name])) sum[name][key] = (sum[name][key] ?? 0) + v * weight;
  }
  for (const name of ['latency', 'fsync', 'lag']) sum[name] = sum[name].map((v, i) => Math.max(v, s[name][i]));
  sum.cpu = Math.max(sum.cpu, s.cpu);
  if (s.free_disk !== null) sum.free_disk = Math.min(sum.free_disk ?? Infinity, s.free_disk);
}

// commands returns the work of each command, of one node or of all that report.
export function commands(only) {
  const all = new Map();
  for (const c of chosen(only).filter(n => n.reports).flatMap(n => n.commands)) {
    const sum = all.get(c.name) ?? { name: c.name, rate: 0, calls: 0, failed: 0, p50: 0, p99: 0 };
    for (const name of ['rate', 'calls', 'failed']) sum[name] += c[name];
    for (const name of ['p50', 'p99']) sum[name] = Math.max(sum[name], c[name]);
    all.set(c.name, sum);
  }
  return [...all.values()];
}

// health returns the state of the cluster in a few words, its colour, and the reasons.
export function health() {
  const { live, cluster, offline, unknown } = state;
  if (offline) return { text: 'no answer', tone: 'bad', reasons: [`${offline}, so the figures below are old`] };
  const own = live.state === 'ready' ? [] : [`this node is ${live.state}`];
  if (unknown) return { text: 'state unknown', tone: 'bad', reasons: [...own, unknown] };
  if (!cluster) return { text: 'asking the nodes…', tone: 'none', reasons: own };
  const describe = text => cluster.refuses_writes && text !== 'unavailable' ? 'refuses writes' : cluster.standby ? `${text}, read-only standby` : text;
  const reasons = [...own, ...cluster.reasons ?? [], ...cluster.problems ?? []];
  if (cluster.alone || cluster.nodes.length === 1 && cluster.verdict === 'healthy') {
    return { text: describe(live.state), tone: reasons.length ? 'bad' : 'good', reasons };
  }
  const up = cluster.nodes.filter(n => n.state !== 'down').length;
  const tone = cluster.verdict === 'unavailable' || cluster.problems ? 'bad' : reasons.length ? 'odd' : 'good';
  return { text: describe(cluster.verdict), nodes: `${up} of ${cluster.nodes.length} nodes up`, tone, reasons };
}
