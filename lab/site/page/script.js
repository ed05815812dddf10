// Free play's small language: a line for each operation.
//
//	Ana  20   put note milk        who, when (ms), what, key, value
//	Ben  400  get note local @2    a read level, and the node to ask first
//	Ana  500  put log x x50/20     50 times, every 20 ms
const operations = ['get', 'put', 'incr', 'delete', 'swap', 'lock', 'transfer', 'balances'];
const levels = ['lease', 'session', 'bounded', 'local'];

export function parse(text) {
  const people = [], clients = [];
  text.split('\n').forEach((line, i) => {
    const [who, when, what, ...rest] = line.replace(/#.*/, '').trim().split(/\s+/);
    if (!who) return;
    const fail = why => { throw Error(`Line ${i + 1}: ${why}`); };
    if (who === 'fault') fail('to add a fault, click a node.');
    if (!/^\d+$/.test(when)) fail(`after “${who}” comes a time in milliseconds, such as 100.`);
    if (!operations.includes(what)) fail(`“${what ?? ''}” is no operation. There are: ${operations.join(', ')}.`);
    const ofAccounts = what === 'transfer' || what === 'balances';
    if (!rest[0] && !ofAccounts) fail('which key?');
    const step = { at: Number(when), do: what, key: ofAccounts ? '' : rest.shift() }, words = [];
    for (const word of rest) {
      const times = word.match(/^x(\d+)(?:\/(\d+))?$/), limit = word.match(/^(ttl|age)=(\d+)$/);
      if (word[0] === '@') step.node = word.slice(1);
      else if (times) { step.times = Number(times[1]); step.each = Number(times[2] ?? 0); }
      else if (limit) step[limit[1]] = Number(limit[2]);
      else if (what === 'get' && levels.includes(word)) step.level = word;
      else words.push(word);
    }
    if (words.length) step.value = words.join(' ');
    if (!people.includes(who)) { people.push(who); clients.push([]); }
    clients[people.indexOf(who)].push(step);
  });
  if (!people.length) throw Error('Nobody does anything yet.');
  for (const list of clients) list.sort((a, b) => a.at - b.at);
  return { people, clients };
}

export function write({ people = [], scenario }) {
  const lines = scenario.clients.flatMap((steps, i) => steps.map(s => [s.at, [people[i] ?? `client${i + 1}`, s.at, s.do, s.key, s.value, s.level, s.node && `@${s.node}`,
    s.ttl && `ttl=${s.ttl}`, s.age && `age=${s.age}`, s.times > 1 && `x${s.times}/${s.each ?? 0}`]]));
  return lines.sort((a, b) => a[0] - b[0]).map(([, words]) => words.filter(w => w || w === 0).join(' ')).join('\n') + '\n';
}
