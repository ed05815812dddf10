// The cards above the diagram, which show each client's latest reply and each node's current state.

import { lanesOf } from './diagram.js';
import { $, setHTML } from './dom.js';
import { escape } from './text.js';

const roles = { leader: 'leader', seeking: 'no leader', down: 'down', spare: 'not in use' };
const entryStates = { written: 'written', disk: 'on disk', committed: 'committed' };

// Creates an empty card for each lane of a story. If breakable is true, each node has a button that
// adds a fault. Playback replaces only the text above that button, so it can keep the focus.
export function layOut(story, breakable) {
  const button = (n) => `<button id="break-${n}" data-break="${n}"
    aria-label="Add a fault at node ${n}"><span>break…</span></button>`;
  const lanes = lanesOf(story);
  const card = (lane) =>
    `<div class="card"><div></div>${breakable && lane <= story.nodes ? button(lane) : ''}</div>`;
  $('cards').style.gridTemplateColumns = `repeat(${lanes.length}, 1fr)`;
  setHTML($('cards'), lanes.map(card).join(''));
}

// Fills the cards with the state just before the time end.
export function update(story, end) {
  const states = {};
  for (const s of story.states) {
    if (!states[s.n] || s.t < end) states[s.n] = s;
  }
  const showTerms = new Set(story.states.map((s) => s.term)).size > 1;
  lanesOf(story).forEach((lane, i) => {
    const card = $('cards').children[i];
    if (i < story.people.length) {
      const mark = story.marks.findLast((mark) => mark.lane === lane && mark.t < end);
      card.className = 'card client';
      setHTML(card.firstChild, clientCard(story.people[i], mark));
    } else {
      const state = states[lane] ?? { n: lane, role: 'down', value: '' };
      card.className = `card ${state.role} n${lane}`;
      setHTML(card.firstChild, nodeCard(state, showTerms));
    }
  });
}

const bigValue = (text) => `<p class="big ${text.length > 7 ? 'long' : ''}"
  title="${escape(text)}">${escape(text) || '&nbsp;'}</p>`;

function clientCard(name, mark) {
  const text = { call: '…', timeout: '?', odd: mark?.text, reply: mark?.text }[mark?.kind];
  return `<h2>${escape(name)}</h2><small>&nbsp;</small>${bigValue(text ?? '')}`;
}

const logEntry = ({ is, text, short }) => `<i class="${is}" title="${entryStates[is]}"><span
  class="full">${escape(text)}</span><span class="short">${escape(short ?? text)}</span></i>`;

function nodeCard(state, showTerms) {
  const snapshot = state.snap
    ? '<i class="snap" title="A snapshot that replaces all earlier entries">▣</i>'
    : '';
  const cells = snapshot + (state.log ?? []).map(logEntry).join('');
  const isRunning = !['down', 'spare'].includes(state.role);
  const term =
    showTerms && isRunning && state.role !== 'member' && `<span>term ${state.term}</span>`;
  const about = state.about
    ? escape(state.about)
    : [roles[state.role], term].filter(Boolean).join(' <span>·</span> ');
  const emptyLog = state.role === 'down' ? 'disk: empty' : 'log: empty';
  // In a placement, the nodes have the role "member", and their value is a number of partitions.
  const log =
    state.role === 'member'
      ? `<p class="log">${Number(state.value) === 1 ? 'partition' : 'partitions'}</p>`
      : `<p class="log" aria-label="Latest log entries">${cells || emptyLog}</p>`;
  return `<h2>node ${state.n}</h2><small>${about || '&nbsp;'}</small>
    ${bigValue((isRunning && state.value) || '–')}${log}`;
}
