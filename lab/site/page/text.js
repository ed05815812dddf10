// Words from a run or a link are a stranger's: they are escaped here, and nowhere else is HTML made of them.
export const escape = s => String(s).replace(/[&<>"']/g, c => `&#${c.charCodeAt(0)};`);

// rich shows **bold** and `code`.
export const rich = s => escape(s).replace(/\*\*(.+?)\*\*/g, '<b>$1</b>').replace(/`(.+?)`/g, '<code>$1</code>');

// plain is the same without either.
export const plain = s => s.replace(/\*\*|`/g, '');

// link opens a URL, or a file of the checkout that the laboratory was built from.
export const link = (to, text) => `<a href="${escape(to.includes('://') ? to : `source.html#${to}`)}" target="_blank">${text}</a>`;

// options is the content of a select element.
export const options = (list, now) => Object.entries(list).map(([v, text]) => `<option value="${escape(v)}" ${v === String(now ?? '') ? 'selected' : ''}>${escape(text)}</option>`).join('');
