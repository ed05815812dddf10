// Package status describes a node and its cluster to people and to monitoring. It only reads: each part of the
// node offers a small value about itself, and a [Collector] puts these values together.
//
//	c.Stats()              the node's statistics for INFO and the metrics. It asks no other node
//	c.ClusterStatus(ctx)   the answer to `vega-client cluster status`. It asks all nodes for their reports
//
// The work has two steps. collector.go and report.go read the parts. The other files compute from plain values:
// the state of the meta group, and the reports of the nodes that have answered. Package cluster/status then
// judges the result, on the side of the client.
//
// A status is not a consistent snapshot, because each node reports at its own time. If two nodes report that they
// lead a partition, the one with the higher term counts. A node that does not answer is shown as down.
//
// # Goroutines and locks
//
// Only [Collector.WatchWrites] needs a goroutine, and has state and a lock. A Collector is safe for concurrent use. It
// takes the lock of one partition at a time. A report waits for the Raft loop, but Stats does not. Both are
// available while the disk hangs.
package status
