// Helpers for building DOM trees. Strings are always inserted as text nodes, so data from the
// server is never interpreted as HTML.
const NS = 'http://www.w3.org/2000/svg';

// The names of all event handlers in use, such as onclick.
const handlerNames = new Set();

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) {
      handlerNames.add(name);
      element[name] = value;
    } else {
      element.setAttribute(name, value === true ? '' : value);
    }
  }
  element.append(...flatten(children));
  return element;
}

// Maps each node to its identity among its siblings. See patchChildren.
const identities = new WeakMap();

// Converts nested arrays of nodes and strings to a list of nodes. A skipped child still counts as a
// position, so that a child that comes and goes does not change the identities of the others.
const flatten = (children, parentPosition = '') =>
  children.flatMap((child, i) => {
    const position = `${parentPosition}/${i}`;
    if (Array.isArray(child)) return flatten(child, position);
    if (child === undefined || child === null || child === false) return [];
    const node = child instanceof Node ? child : new Text(child);
    const key = node.getAttribute?.('key') ?? null;
    identities.set(node, `${node.nodeName} ${key === null ? position : `key ${key}`}`);
    return [node];
  });

// Creates an HTML element, for example h('a', { href: '#/' }, 'text', child). Arrays of children
// are flattened. Children and attributes that are undefined, null or false are skipped.
export const h = (tag, attributes, ...children) =>
  fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS(NS, tag), attributes, children);

export const $ = (id) => document.getElementById(id);

// Replaces all children of an element.
export const setChildren = (element, ...children) => element.replaceChildren(...flatten(children));

// Updates an element's children in place. Use it instead of setChildren for content that is
// redrawn, because it keeps the focus, the text selection and a click that is in progress. All
// children must be newly created nodes.
//
// A node stays in the document for as long as a new node has the same identity, which is its tag
// and its key attribute, or its tag and its position if it has no key. Give keys to the items of a
// list whose order can change. The old node takes over the new node's attributes, handlers and
// children, and the new node is discarded, so a handler must use event.currentTarget rather than
// refer to a node by a variable.
//
// Forms are the exception, because they hold what the user has typed. An old form stays exactly as
// it is, with its own handlers, which may therefore refer to its fields. Change a form's key to
// replace it. A field outside a form cannot be redrawn.
export const patchChildren = (element, ...children) => patchNodes(element, flatten(children));

function patchNodes(element, updatedNodes) {
  const old = new Map([...element.childNodes].map((node) => [identities.get(node), node]));
  const nodes = updatedNodes.map((updated) => {
    const identity = identities.get(updated);
    const node = old.get(identity);
    old.delete(identity);
    if (node) patchNode(node, updated);
    return node ?? updated;
  });
  arrange(element, nodes);
}

// Makes nodes the children of element. Moving a node takes the focus away from it, so the other
// nodes move around the one that contains the focus.
function arrange(element, nodes) {
  const wanted = new Set(nodes);
  for (const node of [...element.childNodes]) {
    if (!wanted.has(node)) node.remove();
  }
  let next = element.firstChild;
  for (const node of nodes) {
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else element.insertBefore(node, next);
  }
}

// Modifies the DOM node old to match the node updated, which has the same identity.
function patchNode(old, updated) {
  if (old instanceof HTMLFormElement) return;
  if (old.matches?.('input, textarea, select')) throw new Error('a redrawn field needs a form');
  if (old instanceof Text) {
    if (old.data !== updated.data) old.data = updated.data;
    return;
  }
  for (const { name } of [...old.attributes]) {
    if (name !== 'style' && !updated.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of updated.attributes) {
    if (name !== 'style' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old.style.cssText !== updated.style.cssText) old.style.cssText = updated.style.cssText;
  for (const name of handlerNames) old[name] = updated[name];
  patchNodes(old, [...updated.childNodes]);
}

// Creates a table from column names and rows of cells. A column name that starts with # marks a
// numeric column. The options are:
//
//   widths  column widths in percent, which keep the columns from shifting as the rows change
//   cards   whether to display each row as a card on a phone
//   empty   the text to display if there are no rows
//   keys    a key for each row, which a redrawn table needs if its rows contain controls
export function table(columns, rows, { widths, cards, keys, empty = 'No entries.' } = {}) {
  const isNumeric = columns.map((column) => column.startsWith('#'));
  const head = columns.map((column, i) => {
    const th = h(
      'th',
      { scope: 'col', class: isNumeric[i] && 'number', 'aria-label': column === '' && 'Details' },
      column.replace('#', ''),
    );
    if (widths) th.style.width = `${widths[i]}%`;
    return th;
  });
  return h(
    'div',
    { class: 'wide' },
    h(
      'table',
      { class: `${widths ? 'fixed' : ''} ${cards ? 'cards' : ''}` },
      h('thead', {}, h('tr', {}, head)),
      h(
        'tbody',
        {},
        rows.length
          ? rows.map((row, n) =>
              h(
                'tr',
                { key: keys?.[n] },
                row.map((cell, i) =>
                  h(
                    'td',
                    {
                      class: isNumeric[i] && 'number',
                      'data-head': cards && columns[i].replace('#', ''),
                    },
                    cell,
                  ),
                ),
              ),
            )
          : h('tr', {}, h('td', { colspan: columns.length, class: 'none' }, empty)),
      ),
    ),
  );
}

// Creates a note that takes the place of a part that the user does not have permission to see.
export const needsPermission = (part, command) =>
  h('p', { class: 'none denied' }, `To see ${part}, you need permission to run ${command}.`);

// Creates a field for a database number. A server can have too many databases for a drop-down list.
export const databaseField = (onchange) =>
  h('input', {
    type: 'number',
    class: 'database',
    min: 0,
    max: 65535,
    value: 0,
    'aria-label': 'Database',
    onchange,
  });
