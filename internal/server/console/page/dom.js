// Helpers for building DOM trees. Strings are always inserted as text nodes, so data from the
// server is never interpreted as HTML.
const NS = 'http://www.w3.org/2000/svg';

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element[name] = value;
    else element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...flatten(children));
  return element;
}

const flatten = (children) =>
  children
    .flat(Infinity)
    .filter((child) => child !== undefined && child !== null && child !== false);

// Creates an HTML element, for example h('a', { href: '#/' }, 'text', child). Arrays of children
// are flattened. Children and attributes that are undefined, null or false are skipped.
export const h = (tag, attributes, ...children) =>
  fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS(NS, tag), attributes, children);

export const $ = (id) => document.getElementById(id);

// Replaces all children of an element.
export const setChildren = (element, ...children) => element.replaceChildren(...flatten(children));

const handlers = ['onclick', 'onkeydown', 'onsubmit'];

// Updates an element's children in place. Use it instead of setChildren for content that is redrawn
// periodically, because it changes only the nodes that differ and therefore preserves the focus and
// the text selection. All children must be newly created nodes.
export function patchChildren(element, ...children) {
  const updated = flatten(children).map((child) =>
    child instanceof Node ? child : new Text(child),
  );
  const old = [...element.childNodes];
  updated.forEach((child, i) => (old[i] ? patchNode(old[i], child) : element.append(child)));
  for (const extra of old.slice(updated.length)) extra.remove();
}

// Modifies the DOM node old to match the node updated.
function patchNode(old, updated) {
  if (old.nodeName !== updated.nodeName) {
    old.replaceWith(updated);
    return;
  }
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
  for (const name of handlers) old[name] = updated[name];
  patchChildren(old, [...updated.childNodes]);
}

// Creates a table from column names and rows of cells. A column name that starts with # marks a
// numeric column. The options are:
//
//   widths  column widths in percent, which keep the columns from shifting as the rows change
//   cards   whether to display each row as a card on a phone
//   empty   the text to display if there are no rows
export function table(columns, rows, { widths, cards, empty = 'No entries.' } = {}) {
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
          ? rows.map((row) =>
              h(
                'tr',
                {},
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
