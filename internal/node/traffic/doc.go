// Package traffic measures the requests of a node, and adds up those of the cluster for two decisions of the
// meta group's leader:
//
//   - [SplitMeter] samples the requests and the keys of each partition by their slots. From the sums, meta.Plan
//     decides which partition is split, and where. A partition whose transactions would cross the new border
//     stays as it is, for example.
//   - [TransactionMeter] counts the writes that cross partitions. With the setting "leaders auto", the leaders of
//     all partitions move to the coordinator's node while there are many such writes.
//
// Package crosspartition has the counters and the policy. This package adds the clock, the partitions and the
// calls to other nodes. All results are estimates: no promise about data depends on them.
//
// # Goroutines and locks
//
// The node calls the method Run of each meter in a separate goroutine. All other methods are safe for concurrent use.
// The only locks are those of package crosspartition, under which no other lock is taken.
package traffic
