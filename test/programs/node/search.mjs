// Helpers shared by the search test programs. These programs continue after a failed check, and
// report the number of passed checks at the end.
import { done } from './check.mjs';

const failures = [];
let checks = 0;

// Compares the result of run with want, which is a value or a regular expression. If run throws,
// the result is "error: " followed by the error message.
export async function check(name, want, run) {
  let got;
  try {
    got = await run();
  } catch (e) {
    got = `error: ${e.message}`;
  }
  checks++;
  const ok =
    want instanceof RegExp ? want.test(String(got)) : JSON.stringify(got) === JSON.stringify(want);
  if (!ok) {
    failures.push(
      `FAIL ${name}: got ${JSON.stringify(got)}, want ${want instanceof RegExp ? want : JSON.stringify(want)}`,
    );
  }
}

export function finish() {
  console.log([...failures, `${checks - failures.length} of ${checks} checks pass`].join('\n'));
  if (failures.length) process.exit(1);
  done();
}

// These fake embeddings have four dimensions, each of which counts the occurrences of one word.
const embed = (text) =>
  ['cat', 'dog', 'fish', 'bird'].map((word) => text.split(word).length - 1 + 0.01);
export const embeddings = {
  embedQuery: async (text) => embed(text),
  embedDocuments: async (texts) => texts.map(embed),
};
