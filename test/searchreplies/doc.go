// Package searchreplies compares VegaDB's search commands with the recorded replies of Redis 8.8.0 and
// its query engine, in RESP2 and RESP3. Each scenario must give an equal reply, or be listed with its
// reason in testdata/differences.txt.
//
// testdata/replies.jsonl.gz has one scenario on each line. Replies that look like accidents of Redis,
// such as a score of NaN, are left out. A scenario has these fields:
//
//	id            its topic and number
//	setup         commands. An argument is a string or {"hex": …}. ["@sleep", ms] lets a deadline pass,
//	              ["@indexed", index] waits for the first scan, and "@cursor" is the last cursor
//	cmd           the command whose reply counts
//	resp2, resp3  the replies: a string, an integer, null, an array, or an object with one of status,
//	              error, double, hex, set and map. Without resp3, both replies are the same
//	order         "any": the order of the rows does not count. That of a row's fields never does
//	lists         "any": nor does the order within a value that is a list
//	total         "any": the count at the start does not count
//	tol           the relative tolerance of numbers, also those in strings
//	pick          the only fields of FT.INFO that count
//	match         a text that the error must contain. Without it, any error but "unknown command" will do
//
// To see the replies of one scenario, run
//
//	go test ./test/searchreplies -v -run TestReplies/tags-029
package searchreplies
