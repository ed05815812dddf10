// Package traffic measures the requests that a node executes, and aggregates the measurements
// across the cluster. The leader of the meta group uses the results for two decisions:
//
//   - Which partition to split, and at which slot. [SplitMeter] samples each partition's requests
//     and keys by slot, and meta.Plan decides based on the totals. For example, a partition is not
//     split if its transactions would cross the new boundary. The same samples tell which
//     partitions are busy, so that different nodes can lead them.
//   - Where to place partition leaders. [TransactionMeter] counts cross-partition writes. With the
//     setting "leaders auto", the leaders of all partitions move to the transaction coordinator's
//     node while such writes are frequent.
//
// Package crosspartition implements the counters and the policy. This package connects them to the
// clock, the partitions and the other nodes. All results are estimates, and no data guarantee
// depends on them.
//
// # Goroutines and locks
//
// The node runs each meter's Run method in its own goroutine. All other methods are safe for
// concurrent use. The only locks are in package crosspartition, and no other lock is acquired while
// they are held.
package traffic
