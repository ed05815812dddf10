// Package sixways tests that a command behaves the same no matter how it reaches the server.
//
// Every conformance file is run in six ways: as plain commands, inside MULTI, inside MULTI together
// with a script, from Lua, through the native protocol's COMMAND request, and through the client
// port of a node that is not the leader. After each command, the test compares five aspects with
// the plain run: the reply, the keyspace events, the statistics, the client tracking invalidations
// in BCAST mode, and the invalidations of keys that the client has read.
//
// With the build tag "long", the package also compares the replies of a single node with the
// replies of a cluster that has 12 partitions.
//
// differences_test.go lists the cases in which Redis itself behaves differently from one way to
// another. To verify that list, run the first four ways against a real Redis server:
//
//	go test -tags integration ./test/sixways -redis-server /path/to/redis-server
package sixways
