// Stores the results of the runs that the user has completed in localStorage. If storage is
// unavailable, the results last only until the page is closed.
const storageKey = 'vega-lab';
let results = {};
try {
  results = JSON.parse(localStorage.getItem(storageKey)) ?? {};
} catch {
  // Storage is unavailable or contains invalid data, so start with no results.
}

export const savedResults = (number) => results[number] ?? {};

export function saveResult(number, cell, result) {
  (results[number] ??= {})[cell] = result;
  try {
    localStorage.setItem(storageKey, JSON.stringify(results));
  } catch {
    // Storage is unavailable, so the results remain in memory only.
  }
}
