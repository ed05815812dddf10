// Package backups implements the server side of a backup. It lets a client download a consistent
// copy of all partitions as of a single point in time, as one snapshot file per partition.
//
//	token, partitions, err := m.BeginAll(ctx, 0)
//	info, n, err := m.Read(ctx, token, partition, offset, buf) // on each partition's leader, until n is 0
//	m.End(token, partition)
//
// A backup begins by opening a copy-on-write view of each partition, which takes microseconds. A
// standalone node locks all partitions for that instant. A cluster instead commits a barrier, which
// is a transaction that locks all partitions and writes nothing (see package txn). Each leader
// opens its view when it applies the barrier's Finish.
//
// An open view uses memory for every key that changes before the view has been read. A node with a
// disk therefore writes all views to temporary snapshot files immediately, without waiting for the
// client. A node without a disk encodes a partition's file in memory when the client first requests
// it.
//
// # Invariants
//
//   - A backup includes every write that was acknowledged before BeginAll, and no write that a
//     power failure could undo.
//   - At most maxBackups backups are open at a time. A backup is closed after a minute without
//     reads.
//   - A backup is closed exactly once, and never during a read.
//   - After Close, no backup is open and none can be opened.
//
// # Goroutines and locks
//
// Each file is written by its own goroutine. Closing a backup interrupts these goroutines and waits
// for them. The node must call Expire periodically.
//
// Locks are acquired in this order:
//
//	the partition's lock → Manager.adding → openBackups.mu → backupPart.mu
//
// Manager.writing serializes the background writes of files that no client has requested yet.
package backups
