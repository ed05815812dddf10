// What the reader has found so far, kept in this browser. Without storage, for as long as the page is open.
const key = 'vega-lab';
let all = {};
try { all = JSON.parse(localStorage.getItem(key)) ?? {}; } catch { /* no storage, or something else in it */ }

export const remembered = number => all[number] ?? {};

export function remember(number, dial, found) {
  (all[number] ??= {})[dial] = found;
  try { localStorage.setItem(key, JSON.stringify(all)); } catch { /* see above */ }
}
