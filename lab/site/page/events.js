// Describes diagram events in words. The player shows these descriptions when the user hovers over
// an arrow or a mark.

const firstClientLane = 101;

const laneName = (story, lane) =>
  lane >= firstClientLane ? story.people[lane - firstClientLane] : `Node ${lane}`;

export function describeArrow(story, arrow) {
  const from =
    arrow.from >= firstClientLane
      ? `${laneName(story, arrow.from)}'s app`
      : laneName(story, arrow.from);
  const to = arrow.to >= firstClientLane ? laneName(story, arrow.to) : `node ${arrow.to}`;
  const message = arrow.text ? `“${arrow.text}”` : 'a heartbeat';
  const outcome = arrow.lost
    ? 'The message is lost.'
    : `It arrives after ${(arrow.u - arrow.t).toFixed(1)} ms.`;
  return `${from} sends ${message} to ${to}. ${outcome}`;
}

const markDescriptions = {
  call: (who, text) => `${who}: “${text}”.`,
  reply: (who, text) => `${who}'s app receives the reply: “${text}”.`,
  odd: (who, text) => `${who}: “${text}”.`,
  timeout: (who) => `${who}'s app times out and abandons this attempt.`,
  entry: (who) => `${who} appends the change to its log. A power failure could still erase it.`,
  disk: (who) => `${who} has flushed the change to disk, so it will survive a power failure.`,
  commit: (who) => `${who} learns that a majority has stored the change, so it is committed.`,
  value: (who, text) => `${who} applies the change: ${text}.`,
  same: (who, text) =>
    `${who} has already applied this request and does not apply it again: ${text}.`,
  locked: (who, text) => `${who} has logged its half of the transfer: ${text}.`,
  voted: (who) => `${who} has a yes vote from every partition, so the transfer is committed.`,
  asked: (who, text) => `${who} reports the state of the transfer to the new coordinator: ${text}.`,
  leads: (who, text) => `${who} ${text}.`,
  start: (who, text) => `${who} ${text}.`,
  down: (who, text) => `${who} ${text}.`,
  snap: (who) => `${who} writes a snapshot, which stores its entire state in one file.`,
};

export const describeMark = (story, mark) =>
  markDescriptions[mark.kind](laneName(story, mark.lane), mark.text ?? '');
