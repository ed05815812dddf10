// Package sweeper deletes expired keys that no client touches (active expiry), and does the other periodic upkeep
// of the partitions.
//
//	s := sweeper.New(set, config)
//	go s.Run(ctx)
//
// Ten times a second, a round visits the replicas on this node, until its time budget is used up. The next round
// resumes where it stopped. Partitions with expired keys get the rest of the budget, and up to a quarter of a
// processor if many keys have expired, fields of hashes have expired, a table has compaction debt
// (store.Table.CompactStep), or memory is full. A visit frees the memory of expired keys on any replica.
// What must be the same on all replicas is done by the leader, with ordinary writes:
//
//   - it advances the log time if keys wait for that, because no client writes
//   - it deletes expired keys that clients watch, and expired fields of hashes
//   - it lets the group drop stored replies that are old or acknowledged
//
// At the memory limit, the sweeper does not wait for the next round. Writes and the evictor wait while it deletes
// enough expired keys and fields from any partition, or finds that there are none (reclaim.go, memory.Expiry).
//
// # Goroutines and locks
//
// Run is one goroutine, and all state except the two counters belongs to it. The package has no lock. It takes
// that of a partition through Partition.Locked, and skips a partition that is applying a long entry.
//
// # Invariants
//
//   - A key is removed without an entry only if it has expired by the log time, not just by this node's clock.
//     So no later write finds it on some replicas but not on others.
//   - A key is removed only when the entries that it depends on are safe in the log. So a read that misses it
//     depends on nothing that a power cut could undo.
package sweeper
