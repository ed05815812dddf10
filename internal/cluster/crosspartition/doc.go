// Package crosspartition collects statistics about requests that span several partitions. Such
// requests are slow because they need two-phase commit, so the statistics guide leader placement,
// automatic splits and advice to users.
//
//   - [Meter] counts a node's cross-partition writes over the last minute, and finds the scripts
//     and key patterns that cause the most. [Describe] suggests a hash tag that would keep their
//     keys together.
//   - [Policy] implements the setting "leaders auto". It decides whether partition leaders should
//     be placed on the coordinator's node.
//   - [Borders] samples the slots and the execution time of single-partition requests, to estimate
//     the load on each side of a new border, and how many requests would cross it. A border is the
//     slot at which a split would divide a partition.
//
// The package starts no goroutines and reads no clock. The caller must invoke Meter.EndPeriod and
// Policy.Observe once per [Period]. All results are estimates, and no correctness guarantee depends
// on them.
package crosspartition
