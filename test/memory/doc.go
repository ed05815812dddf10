// Package memory tests that servers stay within their memory.
//
// With the tag "integration", it sends a crowd of clients that all ask for a large reply, for every
// command, to a node, a follower and a router with a small buffer-limit (commands_test.go). To send
// only some of the requests:
//
//	go test -tags integration ./test/memory -run Crowd_/router -calls 'LPOP.*script'
//
// With the tag "memory", it runs real servers in real cgroups, fills them to their default memory
// limit, and then triggers events that need additional memory. No process may be killed, no
// acknowledged write may be lost, and writes must succeed again afterward.
//
// Each test case is called a row and is named size/nodes/type/event. The events for one data type
// run in sequence on the same servers. To run a single row:
//
//	make test-memory RUN=256MiB/three/hashes/split
//
// The rows size/split-stuck, size/split-crash and size/catch-up-crash each consist of a single
// event. The same is true of the following rows, whose names end in /one or /three for the number
// of nodes:
//
//	size/huge-TYPE          a few very large collections
//	size/burst-jobs         200 workers pop a large job each; no job may be lost
//	size/burst-batches      the same with many small jobs
//
// The rows size/crowds/node, size/crowds/follower and size/crowds/router send the crowds that need
// the most memory, and check that slow readers do not starve a fast one.
//
// The package also contains the test behind "make test-large", which takes a cluster with gigabytes
// of data through routine operations.
package memory
