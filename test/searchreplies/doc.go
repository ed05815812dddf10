// Package searchreplies compares VegaDB's search commands with replies recorded from Redis 8.8.0
// and its query engine, in both RESP2 and RESP3. Each scenario must either produce an equal reply
// or be listed with a reason in testdata/differences.txt.
//
// testdata/replies.jsonl.gz contains one scenario per line. It omits replies that appear to be
// accidental in Redis, such as a score of NaN. A scenario has the following fields:
//
//   - id is the scenario's topic and number.
//   - setup lists the commands to run first. Each argument is a string or {"hex": …}. The step
//     ["@sleep", ms] waits for an expiration time to pass, and ["@indexed", index] waits for the
//     index's initial scan. The argument "@cursor" is replaced by the most recent cursor.
//   - cmd is the command whose reply is compared.
//   - resp2 and resp3 are the recorded replies. A reply is a string, an integer, null, an array, or
//     an object with one of the keys status, error, double, hex, set and map. If resp3 is absent,
//     it is the same as resp2.
//   - order is "any" if the order of the rows is ignored. The order of the fields within a row is
//     always ignored.
//   - lists is "any" if the order within list values is ignored.
//   - total is "any" if the count at the start of the reply is ignored.
//   - tol is the relative tolerance for numbers, including numbers in strings.
//   - pick lists the only fields of FT.INFO that are compared.
//   - match is text that an error reply must contain. If it is absent, any error other than
//     "unknown command" is accepted.
//
// To see the replies for one scenario, run:
//
//	go test ./test/searchreplies -v -run TestReplies/tags-029
package searchreplies
