// Package transactions commits writes that involve several partitions of a cluster, and the changes of whole
// databases. docs/transactions.md describes the protocol, which is two-phase commit on top of Raft.
//
// A Manager connects the packages that have the protocol to the partitions and the network of one node:
//
//	Manager.Commit ─▶ coordinator ─▶ exchange ─▶ network ─▶ Manager.handle ─▶ partition.Writer.Participate
//	(the leader of partition 0)                             (the leader of each partition)
//
// The engine builds the batches of scripts and transactions, and passes them to Manager.Commit. It also answers
// the other requests of package exchange, as the Manager's LeaderService. The Manager itself builds the batches
// that lock all partitions (all_partitions.go): a flush, a swap, and the barrier of a backup.
//
// A Keyspace executes FLUSHALL, FLUSHDB and SWAPDB. A single node needs no Manager for that:
//
//	keyspace := &transactions.Keyspace{Partitions: set, Cluster: manager, Rand: rand.Reader}
//	err := keyspace.Flush(ctx, database.All, nil)
//
// # Invariants
//
//   - A batch takes effect in all its partitions, or in none.
//   - A change of databases takes effect once, although this package repeats it after a coordinator has failed.
//   - A leader refuses a batch whose time differs too much from its own clock (Manager.checkClock).
//
// # Goroutines and locks
//
// The package starts no goroutine. The node runs Manager.Coordinator and Manager.Meter. Requests from other nodes
// arrive on the goroutines of the network, and are answered when Raft has applied them. The semaphore
// Manager.AllPartitions is taken before any partition is reserved or locked. prepareTracker.mu is taken last.
package transactions
