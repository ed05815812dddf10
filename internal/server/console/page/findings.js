// Displays the findings of the health checks. The server sends their texts, so this file does not
// know any particular check.
import { h } from './dom.js';
import { duration } from './format.js';

const repository = 'https://github.com/prakashpandey/vegadb/blob/main/';

// Returns the tone (color) of a finding. Notices and muted findings have none.
export const toneOf = (finding) =>
  finding.muted_until_ms
    ? undefined
    : { warning: 'odd', error: 'odd', critical: 'bad' }[finding.severity];

// Returns one list item for each finding in a reply from /console/cluster.
export function findingItems(cluster) {
  return (cluster?.findings ?? []).map((f) => {
    const age = f.since_ms && ` for ${duration(Math.max(cluster.now - f.since_ms, 0) / 1000)}`;
    const muted =
      f.muted_until_ms &&
      `, muted for another ${duration((f.muted_until_ms - cluster.now) / 1000)}`;
    return h(
      'li',
      { class: 'finding' },
      h('span', { class: toneOf(f) }, f.summary),
      h(
        'small',
        {},
        !muted && `${f.effect} ${f.remedy} `,
        h('a', { href: repository + f.runbook, target: '_blank', rel: 'noreferrer' }, f.code),
        ` (${f.severity}${age || ''}${muted || ''})`,
      ),
    );
  });
}
