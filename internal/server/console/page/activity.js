// Hot keys and slow requests of all nodes.
import { h, put, renew, table } from './dom.js';
import { clock, rate, seconds } from './format.js';
import { every, get } from './server.js';

const hot = h('section', { class: 'card hot' }), slow = h('section', { class: 'card slow' });
let began;

export function open(page) {
  if (!page.firstChild) put(page, h('div', { class: 'bar' }, h('h1', {}, 'Activity')), slow, hot);
  began = Date.now();
  return every(2000, () => Promise.all([lookAtHot(), lookAtSlow()]));
}

// merge adds up the hot keys of the nodes' reports.
function merge(reports) {
  const hot = new Map();
  for (const k of Object.values(reports).flatMap(r => r.hot ?? [])) {
    const { reads = 0, writes = 0 } = hot.get(k.key) ?? {};
    hot.set(k.key, { ...k, reads: reads + k.reads, writes: writes + k.writes });
  }
  return [...hot.values()].sort((a, b) => b.reads + b.writes - a.reads - a.writes).slice(0, 25);
}

async function lookAtHot() {
  let keys;
  try { keys = merge(await get('/console/activity')); } catch { return; }
  const most = Math.max(...keys.map(k => k.reads + k.writes), 1);
  const bar = k => { const e = h('i'); e.style.width = `${(k.reads + k.writes) / most * 100}%`; return h('span', { class: 'progress' }, e); };
  renew(hot, h('h2', { title: 'Estimated from one in 16 commands during the last seconds' }, 'Hot keys'), table(['key', '', '#reads/s', '#writes/s'], keys.map(k => [h('code', { class: 'name' }, k.name), bar(k), rate(k.reads), rate(k.writes)]),
    { cards: true, widths: [46, 22, 16, 16], empty: Date.now() - began < 5000 ? 'Counting…' : 'Clients use no keys now.' }));
}

// slowRow shows a request that stands for r.times similar ones.
function slowRow(r) {
  const keys = [...(r.keys ?? []).map(k => k.name), ...r.more_keys ? ['…'] : []].join(' ');
  const runs = r.attempts ? [seconds(r.running_seconds), seconds(r.waiting_seconds), r.attempts] : ['–', '–', '–'];
  return [clock(r.time_ms), [r.command, r.times > 1 && h('small', {}, ` × ${r.times}`)], h('code', {}, r.scripts?.join(' ') ?? '–'), h('code', {}, keys || '–'),
    seconds(r.seconds), ...runs, [r.node, r.ran_at && ` → ${r.ran_at}`], r.forwarded ? 'another node' : r.client_addr];
}

async function lookAtSlow() {
  let all;
  try { all = await get('/console/slow'); } catch { return; }
  const identity = r => JSON.stringify([r.command, r.scripts, r.keys, r.node, r.client_addr]);
  const alike = []; // a pause of the disk delays many commands at once
  for (const r of all?.requests ?? []) {
    const last = alike.at(-1);
    if (!last || identity(last) !== identity(r) || last.time_ms - r.time_ms >= 1000) alike.push({ ...r, times: 1 });
    else alike[alike.length - 1] = { ...r.seconds > last.seconds ? r : last, times: last.times + 1 };
  }
  renew(slow, h('h2', { title: 'You see only keys that you may use' }, 'Slow requests'),
    Object.entries(all?.missing ?? {}).map(([node, why]) => h('p', { class: 'odd missing' }, `Node ${node} is missing: ${why}.`)),
    table(['time', 'command', 'script or function', 'keys', '#took', '#running', '#waiting', '#attempts', 'node', 'client'], alike.filter((r, i) => i < 128 || r.running_seconds > r.waiting_seconds).map(slowRow),
      { cards: true, widths: [7, 9, 16, 17, 7, 7, 7, 7, 12, 11], empty: all ? 'No request was slow since the start.' : 'You need the permission to run SLOWLOG GET.' }));
}
