// Helpers for updating the document.

export const $ = (id) => document.getElementById(id);

const rendered = new WeakMap();

// Replaces the content of an element, unless it is unchanged. Descendants that have an id keep the
// keyboard focus, and stay expanded if they are details elements.
export function setHTML(element, html) {
  if (rendered.get(element) === html) return;
  rendered.set(element, html);
  const focused = element.contains(document.activeElement) && document.activeElement.id;
  const expanded = [...element.querySelectorAll('details[open]')];
  element.innerHTML = html;
  for (const { id } of expanded) $(id)?.setAttribute('open', '');
  if (focused) $(focused)?.focus({ preventScroll: true });
}
