// Package transactions commits writes that span several partitions of a cluster, including changes
// to whole databases. The protocol is two-phase commit on top of Raft, and is described in
// docs/transactions.md. The unit of commit is a transaction batch, which has one part for each
// partition involved. In this package, "batch" always means a transaction batch.
//
// The protocol itself is implemented in packages coordinator and exchange. A [Manager] connects
// them to one node's partitions and network:
//
//	Manager.Commit ─▶ coordinator ─▶ exchange ─▶ network ─▶ Manager.handle ─▶ partition.Writer.Participate
//	(the leader of partition 0)                             (the leader of each partition)
//
// The engine builds the batches for scripts and transactions, and passes them to [Manager.Commit].
// As the Manager's [LeaderService], the engine also serves the remaining requests of package
// exchange. The Manager itself builds only the batches that lock all partitions (see
// all_partitions.go), which are used for flushes, database swaps and backup barriers.
//
// A [Keyspace] executes FLUSHALL, FLUSHDB and SWAPDB. On a standalone node it does not need a
// Manager, and Cluster may be nil:
//
//	keyspace := &transactions.Keyspace{Partitions: set, Cluster: manager, Rand: rand.Reader}
//	err := keyspace.Flush(ctx, database.All, nil)
//
// # Invariants
//
//   - A batch takes effect in all of its partitions or in none.
//   - A flush or swap takes effect only once, even though this package retries it if the
//     coordinator fails.
//   - A partition's leader rejects a batch whose timestamp differs too much from its own clock (see
//     Manager.checkClock).
//
// # Goroutines and locks
//
// The package has no long-running goroutines of its own; the node runs Manager.Coordinator and
// Manager.Meter. Requests from other nodes arrive on the network's goroutines, and the replies are
// sent once Raft has applied them.
//
// The Manager.AllPartitions semaphore must be acquired before any partition is reserved or locked.
// prepareTracker.mu is acquired last.
package transactions
