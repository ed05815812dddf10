// Package truncation decides when a node writes snapshots, and how much of its log it can then delete (log
// truncation, also called log compaction).
//
//	k := truncation.New(node, options)
//	k.Begin(log, replayed)
//	k.Truncate()
//	if k.Due(now, used, disk) { bytes, err := k.Round(); k.Ended(now, err, disk) }
//
// The package has no goroutine, file or clock. A round waits for the disk and for the worker, so package
// node calls it from a separate goroutine.
//
// # A round
//
//  1. Write a snapshot of every group that has changed since its newest snapshot, the meta group first.
//  2. Truncate the log, up to the oldest kept snapshot of each group.
//  3. Release segments that are needed only by idle groups: append an entry without effect to such a group
//     and write a new snapshot, as long as this frees a segment.
//
// # Invariants
//
//   - The log starts at the oldest kept snapshot or earlier, so that the node can start even if all
//     snapshots but one are damaged. While a group has fewer snapshots than Options.Keep, its log is not
//     truncated. An idle Raft replica is an exception, because it can get a snapshot from its peers.
//   - The new floor is durable ([Node.SetFloors]) before any record is deleted. So a start can distinguish
//     truncated records from missing ones.
//   - The Raft hard states and the list of removed replicas must survive the truncation. They are appended
//     again and synced before the log is truncated, and nothing after that position is deleted
//     ([Node.RecordStates]).
//   - If the log cannot become shorter, nothing is written, because a full disk has no room for it.
package truncation
