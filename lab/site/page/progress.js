// Stores the results of the runs that the user has completed in localStorage. All tabs share that
// storage, so it is read again for every access.
const storageKey = 'vega-lab';
// The results that could not be stored. They last only until the page is closed.
let unsaved;

function read() {
  try {
    return unsaved ?? { ...JSON.parse(localStorage.getItem(storageKey)) };
  } catch {
    return {}; // Storage is unavailable or contains invalid data.
  }
}

export const savedResults = (number) => ({ ...read()[number] });

export function saveResult(number, cell, result) {
  const results = { ...read(), [number]: { ...savedResults(number), [cell]: result } };
  try {
    localStorage.setItem(storageKey, JSON.stringify(results));
  } catch {
    unsaved = results;
  }
}
