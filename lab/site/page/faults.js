// The fault editor for free play. It consists of an editable list of faults and a menu that opens
// when the user clicks a node.

import { $ } from './dom.js';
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
const milliseconds = (min) => `type="number" min="${min}" max="${Number.MAX_SAFE_INTEGER}"`;
// Converts a role to the number of a node that has this role at the start of the run.
const nodeNumber = (name) => (name === 'leader' ? '1' : name === 'follower' ? '2' : name);

// Returns a copy of a fault with a default peer if its kind requires one, and without the fields
// that do not apply.
function normalize({ peer, text, ...fault }) {
  if (needsPeer(fault.what)) fault.peer = peer ?? (nodeNumber(fault.node) === '1' ? '2' : '1');
  if (fault.what === 'flip') fault.text = text;
  if (fault.what !== 'link') delete fault.finish;
  if (Object.hasOwn(membershipChanges, fault.what)) delete fault.for;
  return fault;
}

// Renders an array of faults into container, for a cluster with the given number of machines. Every
// edit updates the array, and then an input event bubbles up from the container.
export function renderList(container, faults, machines, hasSpares) {
  const nodes = Object.fromEntries(
    Array.from({ length: machines }, (_, i) => [i + 1, `node ${i + 1}`]),
  );
  const select = (name, label, choices, value) =>
    `<select data-field="${name}" aria-label="${label}">${options(choices, value)}</select>`;
  const input = (name, label, value, attributes) => `<label>${label}<input data-field="${name}"
    value="${escape(value ?? '')}" ${attributes}></label>`;
  const renderFault = (fault, i) => {
    let startLabel = 'from';
    if (fault.swap) startLabel = 'from the first membership change after';
    else if (fault.finish) startLabel = 'from the first FINISH after';
    const duration = input('for', 'for', fault.for, `${milliseconds(1)} placeholder="ever"`);
    const text = input('text', 'in', fault.text, 'placeholder="first value"');
    return `<li data-fault="${i}">
      ${select('node', 'Node', { ...nodes, all: 'all nodes' }, nodeNumber(fault.node))}
      ${select('what', 'Fault', hasSpares ? { ...kinds, ...membershipChanges } : kinds, fault.what)}
      <button type="button" aria-label="Remove this fault">×</button>
      <p>${input('at', startLabel, fault.at, `${milliseconds(0)} required`)}
        ${Object.hasOwn(membershipChanges, fault.what) ? '' : duration} ms
        ${needsPeer(fault.what) ? select('peer', 'Peer node', nodes, nodeNumber(fault.peer)) : ''}
        ${fault.what === 'flip' ? text : ''}</p></li>`;
  };
  const render = () => {
    container.innerHTML = faults.map(renderFault).join('');
  };
  render();
  container.onclick = ({ target }) => {
    if (!target.matches('button')) return;
    faults.splice(target.closest('li').dataset.fault, 1);
    render();
    $('add').querySelector('button').focus();
    container.dispatchEvent(new Event('input', { bubbles: true }));
  };
  container.oninput = ({ target }) => {
    const { field } = target.dataset;
    if (!field) return;
    const i = target.closest('li').dataset.fault;
    const value = target.type === 'number' && target.value ? target.valueAsNumber : target.value;
    faults[i] = normalize({ ...faults[i], [field]: value === '' ? undefined : value });
    if (field !== 'what') return;
    render();
    container.children[i].querySelector('[data-field=what]').focus();
  };
}

// Opens the fault menu for a node. When the user picks a fault, onPicked is called with it.
export function openMenu(node, at, onPicked) {
  const menu = $('menu');
  const buttons = Object.entries(kinds).map(
    ([what, text], i) => `<button value="${what}" ${i ? '' : 'autofocus'}>${text}</button>`,
  );
  menu.innerHTML = `<form method="dialog"><h2 id="menu-title">Add a fault at node ${node}</h2>
    <p><label>from <input name="at" type="number" min="0" value="${at}" required></label>
      <label>for <input name="for" type="number" min="1" value="${defaultDurationMs}"
        placeholder="ever"> ms</label></p>
    <div>${buttons.join('')}</div>
    <button formnovalidate>Cancel</button></form>`;
  menu.firstChild.onsubmit = (event) => {
    const { target, submitter } = event;
    if (!submitter.value) return;
    event.preventDefault();
    const form = new FormData(target);
    const fault = {
      at: Number(form.get('at')),
      for: Number(form.get('for')) || undefined,
      what: submitter.value,
      node: String(node),
    };
    menu.close();
    onPicked(normalize(fault));
  };
  menu.showModal();
}
