// Parses and formats the script language of free play. Each line describes one operation:
//
//   Ana  20   put note milk       client, time in ms, operation, key, value
//   Ben  400  get note local @2   with a read level and the node to try first
//   Ana  500  put log x x50/20    repeated 50 times at 20 ms intervals
const operations = ['get', 'put', 'incr', 'delete', 'swap', 'lock', 'transfer', 'balances'];
const levels = ['lease', 'session', 'bounded', 'local'];

export function parse(text) {
  const people = [];
  const clients = [];
  text.split('\n').forEach((line, i) => {
    const [client, time, operation, ...rest] = line.replace(/#.*/, '').trim().split(/\s+/);
    if (!client) return;
    const fail = (reason) => {
      throw Error(`Line ${i + 1}: ${reason}`);
    };
    if (client === 'fault') fail('to add a fault, click a node.');
    if (!/^\d+$/.test(time)) {
      fail(`expected a time in milliseconds, such as 100, after “${client}”.`);
    }
    if (!operations.includes(operation)) {
      fail(`unknown operation “${operation ?? ''}”. Use one of: ${operations.join(', ')}.`);
    }
    const usesAccounts = operation === 'transfer' || operation === 'balances';
    if (!rest[0] && !usesAccounts) fail('the key is missing.');
    const step = { at: Number(time), do: operation, key: usesAccounts ? '' : rest.shift() };
    const words = [];
    for (const word of rest) {
      const times = word.match(/^x(\d+)(?:\/(\d+))?$/);
      const limit = word.match(/^(ttl|age)=(\d+)$/);
      if (word[0] === '@') {
        step.node = word.slice(1);
      } else if (times) {
        step.times = Number(times[1]);
        step.each = Number(times[2] ?? 0);
      } else if (limit) {
        step[limit[1]] = Number(limit[2]);
      } else if (operation === 'get' && levels.includes(word)) {
        step.level = word;
      } else {
        words.push(word);
      }
    }
    if (words.length) step.value = words.join(' ');
    if (!people.includes(client)) {
      people.push(client);
      clients.push([]);
    }
    clients[people.indexOf(client)].push(step);
  });
  if (!people.length) throw Error('The script is empty. Add at least one operation.');
  for (const list of clients) list.sort((a, b) => a.at - b.at);
  return { people, clients };
}

export function format({ people = [], scenario }) {
  const lines = scenario.clients.flatMap((steps, i) =>
    steps.map((step) => [
      step.at,
      [
        people[i] ?? `client${i + 1}`,
        step.at,
        step.do,
        step.key,
        step.value,
        step.level,
        step.node && `@${step.node}`,
        step.ttl && `ttl=${step.ttl}`,
        step.age && `age=${step.age}`,
        step.times > 1 && `x${step.times}/${step.each ?? 0}`,
      ],
    ]),
  );
  return (
    lines
      .sort((a, b) => a[0] - b[0])
      .map(([, words]) => words.filter((w) => w || w === 0).join(' '))
      .join('\n') + '\n'
  );
}
