// Package snapshots manages the snapshots of a node's replicas and truncates the log that they make
// redundant. It decides when snapshot files are written, sent and deleted. The file format is
// defined by package storage/snapshot.
//
//   - [Store] manages the files. It tracks the index of each group's newest snapshot and the disk
//     space that future snapshots will need.
//   - [Scheduler] runs rounds, each of which writes snapshots and then truncates the log. It also
//     erases deleted values from disk on request (erase.go), and replaces files that were deleted
//     while the node was running (missing.go).
//   - [Sender] sends snapshots to replicas on other nodes.
//   - [Receiver] receives and installs snapshots from other nodes.
//
// A node without peers needs only the first two:
//
//	files := snapshots.NewStore(storeOptions)
//	rounds := snapshots.NewScheduler(files, schedulerOptions)
//	files.Begin(log, recorder, replayed) // after recovery
//	go rounds.Run(ctx)
//	err := rounds.Write(ctx)
//
// # Rounds
//
// All Raft groups on a node share one log, so a log segment can be deleted only when no group needs
// it. Each group has a low watermark, the index up to which it no longer needs the log. A round has
// three steps:
//
//  1. Write a snapshot of every group that has changed since its newest snapshot, starting with the
//     meta group.
//  2. Raise each group's low watermark to its oldest retained snapshot, and delete the segments
//     that are below all watermarks. Segments that other replicas still need are retained, up to a
//     limit (retain.go).
//  3. If only idle groups need the oldest segment, append a no-op entry to each of them and write
//     another snapshot. Repeat this step as long as it frees a segment.
//
// # Transferring snapshots between nodes
//
// When a replica needs entries that are no longer in the leader's log, the Sender sends it a
// snapshot over a separate connection, using either an existing file or a new temporary one. The
// Receiver writes and verifies the file. It then publishes the file by renaming it into place,
// unless the replica has been removed or is already newer. Once the Raft group has accepted the
// snapshot, Receiver.Install loads it into the table. While it is loading, the partition cannot be
// read or snapshotted. offer.go covers the only case in which a replica other than the leader sends
// a snapshot.
//
// Snapshots have lower priority than client requests, so writing, verifying and loading them all
// pause regularly.
//
// # Invariants
//
//   - A snapshot is published only after the log is durable up to its index. An older snapshot can
//     therefore always be continued from the log without a gap.
//   - The log reaches back at least to the oldest retained snapshot, so the node can start even if
//     all but one of its snapshots are corrupt. A group's log is not truncated while it has fewer
//     snapshots than StoreOptions.Keep. There are two exceptions: an idle Raft replica, which can
//     obtain a snapshot from its peers, and a round that erases deleted values.
//   - A new low watermark is made durable before any record is deleted, so that recovery can
//     distinguish truncated records from lost ones.
//   - The Raft hard states and the list of removed replicas survive truncation. They are first
//     appended again and synced, and nothing after that position is deleted.
//   - The data directory's checkpoint names the oldest segment that the newest snapshots need, and
//     is advanced before that segment is deleted. The hard states are appended again first, even if
//     the older segments are retained, so that recovery can skip those if they are corrupt.
//   - If no segment can be deleted and the checkpoint cannot advance, truncation does not append
//     anything, because the disk may be full.
//
// # Goroutines and locks
//
// The node runs Scheduler.Run and Store.WriteSideloaded on their own goroutines until their context
// is canceled. The Sender and the Receiver start a goroutine for each snapshot that they send or
// install. Receiver.Receive runs on the connection's goroutine.
//
// The lock order is:
//
//	groupState.writing → groupState.publishing → the partition's locks
//	groupState.writing → groupState.publishing → Store.truncating
//
// A goroutine that holds writing, publishing or truncating may wait for the Raft loop, so the loop
// must never acquire these locks. No lock from another package is acquired while Scheduler.mu is
// held.
package snapshots
