// The fault editor for free play. It consists of an editable list of faults and a menu that opens
// when the user clicks a node. Both modify an order, which is the simulator's input.

import { escape, options } from './text.js';

const kinds = {
  isolate: 'isolated',
  power: 'power failure',
  kill: 'process killed',
  pause: 'process paused',
  stall: 'disk stalled',
  slow: 'disk slow',
  replies: 'replies lost',
  requests: 'requests lost',
  link: 'link to a peer down',
  split: 'isolated with a peer',
  flip: 'bit flip in the log',
};
// These membership changes are offered only if the run has spare nodes.
const membershipChanges = { join: 'joins the cluster', remove: 'is removed' };
const needsPeer = (what) => what === 'link' || what === 'split';
const defaultDurationMs = 900;
// Converts a role to the number of a node that has this role at the start of the run.
const nodeNumber = (name) => ({ leader: '1', follower: '2' })[name] ?? name;

// Returns a copy of a fault with defaults for the fields that its kind requires, and without the
// fields that do not apply.
function normalize({ peer, text, ...fault }, order) {
  if (needsPeer(fault.what)) {
    fault.peer = peer && peer !== fault.node ? peer : fault.node === '1' ? '2' : '1';
  }
  if (fault.what === 'flip') {
    fault.text = text ?? order.scenario.clients.flat().find((s) => s.value)?.value ?? '';
  }
  return fault;
}

// Renders an order's faults into container. Every edit updates the order immediately.
export function renderList(container, order) {
  const faults = (order.scenario.faults ??= []);
  const nodes = Object.fromEntries(
    Array.from({ length: order.nodes + (order.spares ?? 0) }, (_, i) => [i + 1, `node ${i + 1}`]),
  );
  const select = (name, label, choices, value) => {
    const all = value in choices ? choices : { ...choices, [value]: `${value} (unavailable)` };
    return `<select data-field="${name}" aria-label="${label}">${options(all, value)}</select>`;
  };
  const time = (name, label, value) => `<label>${label}<input data-field="${name}" type="number"
    min="0" value="${escape(value)}" placeholder="the end"></label>`;
  const renderFault = (fault, i) => {
    let startLabel = 'from';
    if (fault.swap) startLabel = 'from the first membership change after';
    else if (fault.finish) startLabel = 'from the first FINISH after';
    const end = fault.for ? fault.at + fault.for : '';
    const textInput = `<label>in<input data-field="text" value="${escape(fault.text ?? '')}"></label>`;
    return `<li data-fault="${i}">
      ${select('node', 'Node', { ...nodes, all: 'all nodes' }, nodeNumber(fault.node))}
      ${select('what', 'Fault', order.spares ? { ...kinds, ...membershipChanges } : kinds, fault.what)}
      <button type="button" aria-label="Remove this fault">×</button>
      <p>${time('at', startLabel, fault.at)}
        ${fault.what in membershipChanges ? '' : time('to', 'to', end)} ms
        ${needsPeer(fault.what) ? select('peer', 'Peer node', nodes, nodeNumber(fault.peer)) : ''}
        ${fault.what === 'flip' ? textInput : ''}</p></li>`;
  };
  container.innerHTML = faults.map(renderFault).join('');
  container.onclick = ({ target }) => {
    if (!target.matches('button')) return;
    faults.splice(target.closest('li').dataset.fault, 1);
    renderList(container, order);
  };
  container.onchange = ({ target }) => {
    const row = target.closest('li');
    const i = row.dataset.fault;
    const { at, to, ...rest } = Object.fromEntries(
      [...row.querySelectorAll('[data-field]')].map((e) => [e.dataset.field, e.value]),
    );
    // If the end time is not after the start time, keep the duration invalid so that the simulator
    // reports the error.
    faults[i] = normalize(
      {
        ...faults[i],
        ...rest,
        at: Math.round(at),
        for: to ? Math.round(to - at) || -1 : undefined,
      },
      order,
    );
    if (target.dataset.field !== 'what') return;
    renderList(container, order);
    container.querySelector(`[data-fault="${i}"] [data-field=what]`).focus();
  };
}

// Opens the fault menu for a node. When the user picks a fault, it is added to the order and
// onAdded is called.
export function openMenu(order, node, at, onAdded) {
  const menu = document.getElementById('menu');
  const buttons = Object.entries(kinds).map(
    ([what, text], i) => `<button value="${what}" ${i ? '' : 'autofocus'}>${text}</button>`,
  );
  menu.innerHTML = `<form method="dialog"><h2>Add a fault at node ${node}</h2>
    <p><label>from <input name="at" type="number" min="0" value="${at}" required></label>
      <label>for <input name="for" type="number" min="1" value="${defaultDurationMs}"
        placeholder="ever"> ms</label></p>
    <div>${buttons.join('')}</div>
    <button formnovalidate>Cancel</button></form>`;
  menu.firstChild.onsubmit = ({ target, submitter }) => {
    if (!submitter.value) return;
    const form = new FormData(target);
    const fault = {
      at: Number(form.get('at')),
      for: Number(form.get('for')) || undefined,
      what: submitter.value,
      node: String(node),
    };
    order.scenario.faults.push(normalize(fault, order));
    onAdded();
  };
  menu.showModal();
}
