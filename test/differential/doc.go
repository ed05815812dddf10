// Package differential sends the same generated commands to VegaDB and to a real redis-server, and compares the
// replies and the data that they leave. `make test-redis` runs it:
//
//	make test-redis CHECKS=20000          more sequences
//	make test-redis SEED=1234 CHECKS=1    one of them again; each has a seed of its own
//	make test-redis NODES=5               at a client port of five nodes with 12 partitions
//	make test-redis RUN=Pipelines_        long pipelines, on one and three nodes with 1 and 12 partitions
//
// TestEvents_ compares the keyspace events of the same sequences instead of their replies. It uses one partition, because
// commands across partitions have other events.
//
// A difference is reported once, with the shortest sequence of commands that shows it.
//
// # The table of commands
//
// testdata/commands.txt has a line for each form of a command, in sections that are mixed with each
// other. Words in lower case are rules, which are defined in the same file:
//
//	count = 0 | 1 | 10            a rule and its alternatives
//	count ! -1 | abc              odd alternatives, drawn now and then
//	LPOP list [ count ]           a command; [ ] is optional, ( a | b ) a choice, ( a )+ repeated, ( a )* repeated or absent
//	KEYS pattern => unordered     how replies are compared, if not literally: see compare_test.go
//	XINFO|STREAM stream           a subcommand
//
// Quoted words are literals with Go's escapes. Commands that one of the servers does not know are
// skipped, and the test prints them.
//
// # Allowed differences
//
// testdata/differences.txt lists them with their reasons. docs/redis-compatibility.md explains them to users.
package differential
