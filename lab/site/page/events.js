// A sentence for each event of the diagram, for readers who point at it.
const firstPerson = 101;

const name = (story, lane) => lane >= firstPerson ? story.people[lane - firstPerson] : `Node ${lane}`;

export function ofArrow(story, a) {
  const from = a.from >= firstPerson ? `${name(story, a.from)}'s app` : name(story, a.from), to = a.to >= firstPerson ? name(story, a.to) : `node ${a.to}`;
  return `${from} sends ${a.text ? `“${a.text}”` : 'a sign of life'} to ${to}. ${a.lost ? 'It gets lost.' : `It arrives after ${(a.u - a.t).toFixed(1)} ms.`}`;
}

const marks = {
  call: (who, text) => `${who}: “${text}”.`,
  reply: (who, text) => `${who}'s app has its answer: “${text}”.`,
  odd: (who, text) => `${who}: “${text}”.`,
  timeout: who => `${who}'s app has waited too long, and gives up this attempt.`,
  entry: who => `${who} writes the change at the end of its log. A power cut could still undo that.`,
  disk: who => `The disk of ${who.toLowerCase()} has the change now. It survives a power cut.`,
  commit: who => `${who} knows that a majority has the change. It counts from now on.`,
  value: (who, text) => `${who} carries out the change: ${text}.`,
  same: (who, text) => `${who} has done this before, and changes nothing: ${text}.`,
  locked: (who, text) => `${who} has its half of the transfer in its log: ${text}.`,
  voted: who => `${who} has a yes from each partition. The transfer counts.`,
  asked: (who, text) => `${who} tells the new coordinator what it knows of the transfer: ${text}.`,
  leads: (who, text) => `${who} ${text}.`,
  start: (who, text) => `${who} ${text}.`,
  down: (who, text) => `${who} ${text}.`,
  snap: who => `${who} writes a snapshot: all that it knows, in one file.`,
};

export const ofMark = (story, m) => marks[m.kind](name(story, m.lane), m.text ?? '');
