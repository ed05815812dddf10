// Package sweeper deletes expired keys that no client accesses (Redis calls this active expiry),
// and performs other periodic maintenance on a node's partitions.
//
//	s := sweeper.New(set, config)
//	go s.Run(ctx)
//
// The sweeper works in rounds, ten per second. A round visits the replicas on this node until its
// time budget is spent, and the next round resumes where it stopped. Any remaining budget goes to
// the partitions that still have expired keys. A round may exceed the budget, using up to a quarter
// of one CPU, if many keys have expired, hash fields have expired, a table needs compaction (see
// store.Table.CompactStep), or memory is full.
//
// Every replica removes its own expired keys, without a log entry. Changes that must be identical
// on all replicas are made by the leader, using ordinary writes:
//
//   - It advances the log time (the latest timestamp in the partition's log) when keys are due to
//     expire but no client writes are advancing it.
//   - It deletes expired keys that clients are watching, and expired hash fields.
//   - It lets the group discard stored replies that are old or have been acknowledged.
//
// At the memory limit, the sweeper does not wait for the next round. Writes and the evictor wait
// until it has either deleted enough expired keys and fields from any partition, or found that
// there are none (see reclaim.go and memory.Expiry).
//
// # Goroutines and locks
//
// Run uses a single goroutine, which owns all state except the two exported counters. The package
// has no locks of its own. It locks partitions through Partition.Locked, and skips any partition
// that is applying a long-running entry.
//
// # Invariants
//
//   - A key is removed without a log entry only if it has expired according to the log time, and
//     not merely according to this node's clock. This ensures that a later write cannot find the
//     key on some replicas but not on others.
//   - A key is removed only once the entries that it depends on are safe in the log. This ensures
//     that a read that does not find the key never depends on something that a power failure could
//     undo.
package sweeper
