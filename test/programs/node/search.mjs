// What the programs for search share. They run all their checks, and count those that pass.
import { done } from './check.mjs';

const failures = [];
let checks = 0;

// check compares what run returns, or "error: " and the text of its error, with a value or a regular expression.
export async function check(name, want, run) {
  let got;
  try {
    got = await run();
  } catch (e) {
    got = `error: ${e.message}`;
  }
  checks++;
  const ok = want instanceof RegExp ? want.test(String(got)) : JSON.stringify(got) === JSON.stringify(want);
  if (!ok) failures.push(`FAIL ${name}: got ${JSON.stringify(got)}, want ${want instanceof RegExp ? want : JSON.stringify(want)}`);
}

export function finish() {
  console.log([...failures, `${checks - failures.length} of ${checks} checks pass`].join('\n'));
  if (failures.length) process.exit(1);
  done();
}

// These embeddings count how often each of four words occurs.
const embed = (text) => ['cat', 'dog', 'fish', 'bird'].map((word) => text.split(word).length - 1 + 0.01);
export const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };
