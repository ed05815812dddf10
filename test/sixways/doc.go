// Package sixways tests that a command behaves the same however it arrives.
//
// Each conformance file runs six ways: plain, in MULTI, in MULTI beside a script, from Lua, as a
// native COMMAND, and at the client port of a node that does not lead. After each command the test
// compares five things with the plain way: the reply, the keyspace events, the statistics, the
// invalidations of BCAST, and the invalidations of the keys that the client has read.
//
// The long form also compares the replies of one node with those of a cluster with 12 partitions.
//
// differences_test.go lists where Redis itself differs. To check that list, run the first four ways
// on a real server:
//
//	go test ./test/sixways -redis-server /path/to/redis-server
package sixways
