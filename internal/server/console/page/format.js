// Formats numbers, sizes, durations and times compactly enough to fit in charts and tables.
const digits = (value) =>
  value >= 100 || value === 0
    ? Math.round(value).toString()
    : value >= 10
      ? value.toFixed(1).replace(/\.0$/, '')
      : value.toFixed(2).replace(/\.?0+$/, '');

const scaled = (value, base, units) => {
  let i = 0;
  while (value >= base && i < units.length - 1) {
    value /= base;
    i++;
  }
  return [digits(value), units[i]];
};

export const count = (value) => Math.round(value).toLocaleString('en-US');
export const rate = (value) =>
  value >= 1e5
    ? scaled(value, 1000, ['', ' k', ' M', ' G']).join('')
    : value >= 100
      ? count(value)
      : digits(value);

export const bytes = (value) =>
  scaled(value, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB', ' PiB']).join('');

export const seconds = (value) =>
  value === 0
    ? '–'
    : value < 1e-3
      ? digits(value * 1e6) + ' µs'
      : value < 1
        ? digits(value * 1e3) + ' ms'
        : digits(value) + ' s';

// Formats a number of seconds using at most two units, for example "2 h 30 min".
export function duration(s) {
  const parts = [];
  for (const [unit, size] of [
    ['d', 86400],
    ['h', 3600],
    ['min', 60],
    ['s', 1],
  ]) {
    if (s >= size && parts.length < 2) {
      parts.push(`${Math.floor(s / size)} ${unit}`);
      s %= size;
    } else if (parts.length) {
      break;
    }
  }
  return parts.join(' ') || '< 1 s';
}

export const timeOfDay = (ms) => new Date(ms).toLocaleTimeString('en-GB');
export const timestamp = (ms) =>
  new Date(ms).toDateString() === new Date().toDateString()
    ? timeOfDay(ms)
    : new Date(ms).toLocaleString('en-GB', {
        day: 'numeric',
        month: 'short',
        hour: '2-digit',
        minute: '2-digit',
      });

export const percent = (share) =>
  `${share < 0.1 ? +(share * 100).toFixed(1) : Math.round(share * 100)}%`;

export const pluralize = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;

// Pretty-prints a JSON object or array with one member per line, and returns null for any other
// text. It edits only the whitespace, because parsing and re-encoding the text would round large
// numbers.
export function indentJSON(text) {
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.min(depth, 32))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, (token) => {
    if (token === '{' || token === '[') {
      depth++;
      return token + line();
    }
    if (token === '}' || token === ']') {
      depth--;
      return line() + token;
    }
    return token === ','
      ? token + line()
      : token === ':'
        ? ': '
        : token[0] === '"'
          ? token
          : token.replace(/\s/g, '');
  });
}
