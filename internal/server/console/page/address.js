// Builds the addresses of pages that keep their state in the URL fragment, so that it survives a
// reload, the Back button and sharing.

import { formatName, parseName } from './redis.js';

// Returns #/PAGE/PART/…, without any empty parts at the end.
export const urlOf = (page, parts) =>
  `#/${page}/${parts.map(encodeURIComponent).join('/')}`.replace(/\/+$/, '');

// The address of the Keys page is #/keys/DATABASE/SEARCH/TYPE/KEY/FILTER. key is the open key, as a
// byte string, and filter selects some of its elements.
export const keysURL = ({ database, search = '', type = '', key, filter = '' }) =>
  urlOf('keys', [database, search, type, key === undefined ? '' : formatName(key), filter]);

export const parseKeysURL = ([database, search = '', type = '', key, filter = '']) => ({
  database: /^\d{1,5}$/.test(database) ? +database : 0,
  search,
  type,
  key: key ? parseName(key) : undefined,
  filter,
});
