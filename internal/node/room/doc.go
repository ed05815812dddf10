// Package room measures how much memory and disk space the nodes have for replicas, and how large
// those replicas are. The rules that use the measurements are in package meta.
//
// Every node answers peers.CallRoom with [Meter.Report]. The reports are used in four places:
//
//   - While replicas have to move, the controller on the meta group's leader calls [Meter.Wake], and
//     plans with [Meter.Latest].
//   - [Meter.DrainShortage] collects fresh reports before a node is drained or removed.
//   - [Meter.ReplicaBytes] sizes a requested split of a partition whose leader does not report.
//   - The cluster status carries each node's report, and [Forecast] interprets them.
//
// # Goroutines and locks
//
// The node runs [Meter.Run] in its own goroutine. All other methods are safe for concurrent use, and
// the package has no locks.
package room
