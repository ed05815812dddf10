// Package goredis runs the go-redis library's own test suite against VegaDB. The tests come from
// the version of the library that go.mod requires, and run against both a single node and a
// three-node cluster. Run them with "make test-goredis":
//
//	make test-goredis AT=node ONLY='XAdd|JSON'                # selected tests, single node only
//	make test-goredis AT=node ARGS='-server 127.0.0.1:6379'   # a running server (deletes its data)
//
// Every test must pass unless testdata/exceptions.txt lists it with a reason. A listed test that
// passes is also an error, which keeps the list up to date.
package goredis
