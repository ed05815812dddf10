// Package snapshots keeps the snapshots of a node's replicas, and truncates the log behind them. Package
// storage/snapshot has the format of the files. This package decides when a file is written, sent, and deleted.
//
//	Store       the files, the index of each group's newest one, and the disk space that the next ones need
//	Scheduler   rounds of snapshots with a truncation of the log; erasing of deleted values (erase.go)
//	Sender      snapshots for replicas on other nodes
//	Receiver    snapshots from other nodes
//
// A node without peers needs only the first two:
//
//	files := snapshots.NewStore(storeOptions)
//	rounds := snapshots.NewScheduler(files, schedulerOptions)
//	files.Begin(log, recorder, replayed) // after recovery
//	go rounds.Run(ctx)
//	err := rounds.Write(ctx)
//
// # A round
//
// All groups share one log, so a segment can be deleted only when no group needs it.
//
//  1. Write a snapshot of every group that has changed since its newest snapshot, the meta group first.
//  2. Raise each group's low watermark to its oldest kept snapshot, and delete the segments below all of them.
//     Segments that other replicas still need are kept, up to a limit (retain.go).
//  3. If only idle groups need the oldest segment, append an entry without effect to each of them, and write
//     another snapshot. Repeat this as long as it frees a segment.
//
// # Snapshots between nodes
//
// If a replica needs entries that are no longer in the leader's log, the Sender gives it a snapshot on a
// separate connection: an existing file, or a temporary new one. The Receiver writes and checks the file, and puts
// it in place unless the replica was removed or is already newer. When the Raft group has accepted the snapshot,
// Install loads it into the table. In the meantime the partition cannot be read, and no snapshot of it can be
// written. offer.go has the one case in which a replica that does not lead sends a snapshot.
//
// Snapshots have a lower priority than requests, so writing, checking and loading them pause regularly.
//
// # Invariants
//
//   - A snapshot is put in place only when the log is durable up to its index. So an older snapshot and the log
//     always fit together.
//   - The log starts at the oldest kept snapshot or earlier, so the node can start even if all snapshots but one
//     are damaged. While a group has fewer snapshots than StoreOptions.Keep, its log is not truncated. The
//     exceptions are an idle Raft replica, which can get a snapshot from its peers, and erasing.
//   - A new low watermark is durable before any record is deleted. So a start can distinguish truncated records
//     from missing ones.
//   - The Raft hard states and the list of removed replicas survive a truncation. They are appended again and
//     synced first, and nothing after that position is deleted.
//   - If the log cannot become shorter, a truncation appends nothing, because the disk may be full.
//
// # Goroutines and locks
//
// The node runs Scheduler.Run and Store.WriteSideloaded, each on a goroutine, until their context ends. Sender and
// Receiver start a goroutine for each snapshot that they send or install. Receive runs on the goroutine of its
// connection.
//
//	groupState.writing → groupState.publishing → the partition's locks
//	groupState.writing → groupState.publishing → Store.truncating
//
// A goroutine that holds one of these three locks may wait for the Raft loop, so the loop must never take them. No
// lock of another package is taken while Scheduler.mu or rateLimiter.mu is held.
package snapshots
