// Package backups gives clients a copy of all partitions as they were at one moment.
//
//	token, partitions, err := m.BeginAll(ctx, 0)
//	info, n, err := m.Read(ctx, token, partition, offset, buf) // at the leader of each partition, until the end
//	m.End(token, partition)
//
// At the backup's moment, each partition gets a copy-on-write view, which takes microseconds. A standalone node
// locks all partitions for that instant. A cluster commits a barrier instead: a transaction that locks all
// partitions and writes nothing (package txn). Each leader takes its view when it applies the barrier's Finish.
//
// A view needs memory for each key that changes before the view is read. So a node with a disk writes all views to
// temporary snapshot files immediately, and does not wait for the client. A node without a disk writes a file into
// memory when the client asks for it.
//
// # Invariants
//
//   - A backup includes every write that was acknowledged before BeginAll, and none that a power cut can undo.
//   - At most maxBackups are open. A backup that no client reads is closed after a minute.
//   - A backup is closed exactly once, and never during a read.
//   - After Close no backup is open, and none can be opened.
//
// # Goroutines and locks
//
// Each file is written by its own goroutine. Closing a backup interrupts these goroutines, and waits for them. The
// node must call Expire regularly.
//
//	the partition's lock → Manager.adding → openBackups.mu → backupParts.mu, backupPart.mu
//
// Manager.writing is held while a file is written before a client has asked for it, so that only one such write
// runs at a time.
package backups
