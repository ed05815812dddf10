// Helpers that convert text to HTML. Text from a run or a link is untrusted, so it must be escaped
// by these functions before it is inserted into the page.
export const escape = (text) => String(text).replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`);

// Escapes text and converts **bold** and `code` markup to HTML.
export const rich = (text) =>
  escape(text)
    .replace(/\*\*(.+?)\*\*/g, '<b>$1</b>')
    .replace(/`(.+?)`/g, '<code>$1</code>');

// Removes **bold** and `code` markup from text.
export const plain = (text) => text.replace(/\*\*|`/g, '');

// Returns a link to a URL, or to a file in the source tree that the laboratory was built from.
export function link(to, html) {
  const href = to.includes('://') ? to : `source.html#${to}`;
  return `<a href="${escape(href)}" target="_blank">${html}</a>`;
}

// Returns the option elements for a select element. choices maps each value to its label.
export function options(choices, selectedValue) {
  const option = ([value, label]) => {
    const selected = value === String(selectedValue ?? '') ? 'selected' : '';
    return `<option value="${escape(value)}" ${selected}>${escape(label)}</option>`;
  };
  return Object.entries(choices).map(option).join('');
}
