// Helpers that convert text to HTML. Text from a run or a link is untrusted, so it must be escaped
// by these functions before it is inserted into the page.
export const escape = (text) => String(text).replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`);

// Matches an escaped character, a **bold** phrase or a `code` phrase. Captions put a backslash
// before any \, * or ` in a user's text, so that a value is never mistaken for markup.
const markup = /\\([\\*`])|\*\*((?:\\.|[^\\])+?)\*\*|`((?:\\.|[^\\])+?)`/gs;

function convert(text, wrap) {
  return text.replace(
    markup,
    (_, literal, bold, code) => literal ?? wrap(bold ? 'b' : 'code', convert(bold ?? code, wrap)),
  );
}

// Escapes text and converts its markup to HTML.
export const rich = (text) => convert(escape(text), (tag, html) => `<${tag}>${html}</${tag}>`);

// Removes the markup from text.
export const plain = (text) => convert(text, (_, content) => content);

// Returns a link to a URL, or to a file in the source tree that the laboratory was built from.
export function link(to, html) {
  const href = to.includes('://') ? to : `source.html#${to}`;
  return `<a href="${escape(href)}" target="_blank">${html}</a>`;
}

// Returns the option elements for a select element. choices maps each value to its label. A selected
// value that is not among the choices is added, so that the form never changes it silently.
export function options(choices, selectedValue) {
  const current = String(selectedValue ?? '');
  const all = Object.hasOwn(choices, current) ? choices : { ...choices, [current]: current };
  const option = ([value, label]) =>
    `<option value="${escape(value)}" ${value === current ? 'selected' : ''}>${escape(label)}</option>`;
  return Object.entries(all).map(option).join('');
}
