// Package differential checks compatibility with Redis. It sends the same randomly generated
// command sequences to VegaDB and to a real redis-server, and compares the replies and the
// resulting data. Run it with `make test-redis`:
//
//	make test-redis CHECKS=20000          run more sequences
//	make test-redis SEED=1234 CHECKS=1    rerun one sequence; each has its own seed
//	make test-redis NODES=5               connect to one node of a five-node cluster with 12 partitions
//	make test-redis RUN=Pipelines_        run long pipelines on one and three nodes, with 1 and 12 partitions
//
// The TestEvents_ tests run the same sequences, but compare keyspace events instead of replies.
// They use a single partition, because cross-partition commands emit different events.
//
// Each difference is reported once, with the shortest command sequence found to reproduce it.
//
// # The command grammar
//
// testdata/commands.txt contains one line for each form of a command. The lines are grouped into
// sections, which the generator mixes with each other. Lowercase words refer to rules defined in
// the same file:
//
//	count = 0 | 1 | 10            a rule and its alternatives
//	count ! -1 | abc              unusual alternatives, chosen occasionally
//	LPOP list [ count ]           a command
//	KEYS pattern => unordered     how to compare replies, if not literally (see compare_test.go)
//	XINFO|STREAM stream           a subcommand
//
// In a command, [ a ] is optional, ( a | b ) is a choice, ( a )+ occurs one or more times, and ( a
// )* zero or more times. Quoted words are literals with Go escape sequences. If either server does
// not support a command, the test skips the command and prints its name.
//
// # Allowed differences
//
// testdata/differences.txt lists the known differences and their reasons.
// docs/redis-compatibility.md explains them to users.
package differential
