// The faults of free play: a list that can be edited, and the menu that a click on a node opens.
import { escape, options } from './text.js';

const kinds = {
  isolate: 'cut off', power: 'no power', kill: 'program killed', pause: 'stands still', stall: 'disk stands still',
  replies: 'its answers get lost', requests: 'requests to it get lost', link: 'no link to one node', split: 'cut off with one node', flip: 'a bit flips in its log',
};
const commands = { join: 'joins the cluster', remove: 'is removed' }; // for runs with spare nodes
const withPeer = what => what === 'link' || what === 'split';
const lastsMs = 900;
const numbered = name => ({ leader: '1', follower: '2' })[name] ?? name; // the roles at the beginning

// complete gives a fault the fields that its kind needs, and no others.
function complete({ peer, text, ...f }, order) {
  if (withPeer(f.what)) f.peer = peer && peer !== f.node ? peer : f.node === '1' ? '2' : '1';
  if (f.what === 'flip') f.text = text ?? order.scenario.clients.flat().find(s => s.value)?.value ?? '';
  return f;
}

// list shows the faults of an order in an element. Each change goes into the order immediately.
export function list(box, order) {
  const faults = order.scenario.faults ??= [];
  const nodes = Object.fromEntries(Array.from({ length: order.nodes + (order.spares ?? 0) }, (_, i) => [i + 1, `node ${i + 1}`]));
  const select = (name, label, all, now) => `<select data-field="${name}" aria-label="${label}">${options(now in all ? all : { ...all, [now]: `${now} (not there)` }, now)}</select>`;
  const time = (name, label, now) => `<label>${label}<input data-field="${name}" type="number" min="0" value="${escape(now)}" placeholder="the end"></label>`;
  box.innerHTML = faults.map((f, i) => `<li data-fault="${i}">
    ${select('node', 'Node', { ...nodes, all: 'all nodes' }, numbered(f.node))}
    ${select('what', 'Fault', order.spares ? { ...kinds, ...commands } : kinds, f.what)}
    <button type="button" aria-label="Remove this fault">×</button>
    <p>${time('at', f.swap ? 'from the first new list of nodes after' : f.finish ? 'from the first FINISH after' : 'from', f.at)} ${f.what in commands ? '' : time('to', 'to', f.for ? f.at + f.for : '')} ms
      ${withPeer(f.what) ? select('peer', 'The other node', nodes, numbered(f.peer)) : ''}
      ${f.what === 'flip' ? `<label>in<input data-field="text" value="${escape(f.text ?? '')}"></label>` : ''}</p></li>`).join('');
  box.onclick = ({ target }) => {
    if (!target.matches('button')) return;
    faults.splice(target.closest('li').dataset.fault, 1);
    list(box, order);
  };
  box.onchange = ({ target }) => {
    const row = target.closest('li'), i = row.dataset.fault;
    const { at, to, ...rest } = Object.fromEntries([...row.querySelectorAll('[data-field]')].map(e => [e.dataset.field, e.value]));
    // An end that is not after the beginning stays wrong, so that the simulator reports it.
    faults[i] = complete({ ...faults[i], ...rest, at: Math.round(at), for: to ? Math.round(to - at) || -1 : undefined }, order);
    if (target.dataset.field !== 'what') return;
    list(box, order);
    box.querySelector(`[data-fault="${i}"] [data-field=what]`).focus();
  };
}

// choose asks what breaks at a node, adds it to the order, and then calls added.
export function choose(order, node, at, added) {
  const menu = document.getElementById('menu');
  menu.innerHTML = `<form method="dialog"><h2>What breaks at node ${node}?</h2>
    <p><label>from <input name="at" type="number" min="0" value="${at}" required></label> <label>for <input name="for" type="number" min="1" value="${lastsMs}" placeholder="ever"> ms</label></p>
    <div>${Object.entries(kinds).map(([what, text], i) => `<button value="${what}" ${i ? '' : 'autofocus'}>${text}</button>`).join('')}</div>
    <button formnovalidate>Cancel</button></form>`;
  menu.firstChild.onsubmit = ({ target, submitter }) => {
    if (!submitter.value) return;
    const form = new FormData(target), fault = { at: Number(form.get('at')), for: Number(form.get('for')) || undefined, what: submitter.value, node: String(node) };
    order.scenario.faults.push(complete(fault, order));
    added();
  };
  menu.showModal();
}
