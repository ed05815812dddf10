// Sends edits to the node. Every change that the Keys page makes goes through this file. The fields
// of an edit are described in edit_steps.go.

import { $ } from './dom.js';
import { bytes } from './format.js';
import { Excerpt, decode } from './redis.js';
import { post } from './server.js';

// In base64, a value of this size leaves enough of the node's 4 MiB limit for the rest of the edit.
const maxValueBytes = 2 << 20;

const newId = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

// Encodes the byte strings of an edit for JSON.
function encode({ shown, ...edit }) {
  for (const name of ['key', 'newKey', 'element', 'value']) {
    if (edit[name] !== undefined) edit[name] = btoa(edit[name]);
  }
  if (shown !== undefined) edit.shown = { start: btoa(shown), size: shown.size ?? shown.length };
  return edit;
}

// An Editor sends the edits of one form or dialog. While the outcome of a request is unknown, it keeps
// that request's ID, so that trying again asks for the outcome instead of writing a second time.
export class Editor {
  constructor(database) {
    this.database = database;
    this.unresolved = new Map(); // from a request's content to its ID
  }

  // Returns a { status, reason } for each edit.
  async applyAll(edits) {
    $('told').hidden = true; // an earlier success must not look like the result of these edits
    const request = { database: this.database, edits: edits.map(encode) };
    const content = JSON.stringify(request);
    const isRetry = this.unresolved.has(content);
    const id = this.unresolved.get(content) ?? newId();
    const outcomes = await post('/console/edit', { id, ...request }).catch((error) => {
      // The rejection of a retry says nothing about the first attempt.
      const isRejected = error.code >= 400 && error.code < 500 && !isRetry;
      return edits.map(() => ({
        status: isRejected ? 'rejected' : 'unknown',
        reason: error.message,
      }));
    });
    if (outcomes.some(({ status }) => status === 'unknown')) this.unresolved.set(content, id);
    else this.unresolved.delete(content);
    return outcomes;
  }

  // Applies one edit, and throws an error unless the node confirms it.
  async apply(edit) {
    if ((edit.value?.length ?? 0) + (edit.element?.length ?? 0) > maxValueBytes) {
      throw new Error(`Nothing was changed: the console saves at most ${bytes(maxValueBytes)}.`);
    }
    const [outcome] = await this.applyAll([edit]);
    if (outcome.status !== 'done') throw new Error(describeFailure(outcome));
  }
}

function describeFailure({ status, reason }) {
  const cause = reason.replace(/\.$/, '');
  if (status === 'conflict') return `Conflict: ${cause}. Nothing was changed.`;
  if (status === 'rejected') return `Nothing was changed: ${cause}.`;
  return `It is unknown whether the change was made: ${cause}. Reload the value to find out.`;
}

// Returns the reason why a text field cannot edit a value, or false if it can.
export function whyNotEditable(value) {
  if (value instanceof Excerpt) {
    return `Only the beginning of these ${bytes(value.size)} is shown. The console edits up to 256 KiB.`;
  }
  return (
    decode(value) === null &&
    'Shown quoted and not editable, because a text field would alter its carriage returns or binary bytes.'
  );
}
