// Shows where a key is stored, as vega-client locate does.

import { h, setChildren } from './dom.js';
import { post } from './server.js';
import { state as known } from './state.js';

// Returns a line that describes the key's location once the node has replied.
export function locationOf(key) {
  const root = h('p', { class: 'none location' });
  if (!known.live.rights.statistics) return root;
  post('/console/locate', { key: btoa(key) }).then(
    ({ slot, partition, leader, replicas, state }) =>
      setChildren(
        root,
        `slot ${slot} · partition ${partition} · leader ${leader || 'none'} · `,
        `replicas ${replicas.map(describe).join(', ')}`,
        state !== 'ok' && [' · ', h('b', { class: leader ? 'odd' : 'bad' }, state)],
      ),
    (error) => setChildren(root, `The key's location is unknown: ${error.message}`),
  );
  return root;
}

const describe = ({ node, learner, unusable }) =>
  unusable ? `${node} (unusable)` : learner ? `${node} (learner)` : node;
