// Package backups implements the server side of a backup. It lets a client download a consistent
// copy of all partitions as of a single point in time, as one snapshot file per partition.
//
// Each node has one [Manager], m below. BeginAll starts a backup and returns a token that
// identifies it. Its last argument is the token of an abandoned backup to close first, or 0 if
// there is none. The client then downloads and releases each partition's file on that partition's
// leader:
//
//	token, partitions, err := m.BeginAll(ctx, 0)
//	info, n, err := m.Read(ctx, token, partition, offset, buf) // repeat until n is 0
//	m.End(token, partition)
//
// # Choosing the point in time
//
// A backup begins by opening a copy-on-write view of each partition, which takes microseconds. All
// views must show the same instant, so a standalone node locks all partitions while it opens them.
//
// In a cluster, the partitions are led by different nodes, so the cluster commits a barrier
// instead: a two-phase transaction that writes nothing (see package txn). Its first phase locks
// every partition. Its second phase appends a final entry to each partition's log, which releases
// the lock, and each leader opens its view when it applies that entry. Every other transaction is
// therefore in either all views or none.
//
// # Writing the files
//
// An open view retains the old value of every key that changes before the view has been read, which
// uses memory. A node with a disk therefore writes all views to temporary snapshot files in the
// background, without waiting for the client. A node without a disk encodes a partition's file in
// memory when the client first requests it.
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
// Each file is written on a separate goroutine, but the background writes hold Manager.writing, so
// they run one at a time. A file that a client is waiting for skips that queue. Closing a backup
// interrupts its writes and waits for them. The node must call Expire periodically.
//
// Locks are acquired in this order:
//
//	the partition's lock → Manager.adding → openBackups.mu → backupPart.mu
package backups
