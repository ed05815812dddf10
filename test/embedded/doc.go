// Package embedded contains integration tests for complete nodes and clusters that run inside the
// test process. The tests start the nodes through package vegadb and talk to them as clients, using
// go-redis, rueidis and VegaDB's Go client.
//
// Many tests run in a bubble (see package bubble), which provides a simulated clock and network. In
// a bubble, time advances only while all goroutines are blocked, so timeouts expire without real
// waiting.
//
// Package test/faults tests the compiled server binaries under injected faults.
package embedded
