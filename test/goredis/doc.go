// Package goredis runs the tests of the library go-redis against VegaDB: `make test-goredis`. They come from
// the module that go.mod names, and run on a single node and on a cluster of three.
//
//	make test-goredis AT=node ONLY='XAdd|JSON'                    one place; tests by name
//	make test-goredis AT=node ARGS='-server 127.0.0.1:6379'       a running server, whose data is deleted
//
// Each test has to pass, unless testdata/exceptions.txt names it with a reason. A listed test that passes
// is an error too, so the list cannot become outdated.
package goredis
