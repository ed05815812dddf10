// Package reporting reports the state of a node and its cluster to operators and monitoring systems.
// It does not change that state: each component of the node exposes a small summary of itself, and
// a [Collector] combines the summaries. There are two main entry points:
//
//   - [Collector.Stats] returns the node's statistics for INFO and the metrics. It does not contact
//     other nodes.
//   - [Collector.ClusterStatus] returns the data for `vega-client cluster status`. It requests a
//     [Report] from every node.
//
// The code is organized in two layers. The functions in collector.go and report.go read from the
// components. The other files compute results from plain values, namely the meta group's state and
// the reports of the nodes that responded. Package cluster/status then evaluates the cluster's
// health. The files writes.go and watch.go contain the node's probes for package health.
//
// A cluster status is not a consistent snapshot, because each node reports at a slightly different
// time. If two nodes both claim to lead a partition, the one with the higher term wins. A node that
// does not respond is shown as down, unless it is known to be running (see peers.Network.Survey).
//
// # Goroutines and locks
//
// A Collector is safe for concurrent use, and locks at most one partition at a time. Report waits
// for the Raft loop, but Stats does not. Both keep working while the disk is stalled.
package reporting
