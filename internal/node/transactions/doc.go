// Package transactions commits writes that span several partitions of a cluster, including changes
// to whole databases. Each partition is a separate Raft group, so such writes need two-phase commit
// on top of Raft (see docs/design/scripts.md). The unit of commit is a transaction batch, which
// holds one or more client requests and has one part for each partition involved. In this package,
// "batch" always means a transaction batch.
//
// The leader of partition 0 is the coordinator. It sends each part to its partition's leader, which
// logs the part, locks its keys and votes. The batch commits only if every partition votes yes.
//
// Package coordinator implements the protocol, and package exchange carries its requests and
// replies between nodes. A [Manager] connects them to one node's partitions and network:
//
//	Manager.Commit ─▶ coordinator ─▶ exchange ─▶ network ─▶ Manager.handle ─▶ partition.Writer.Participate
//	(the leader of partition 0)                             (the leader of each partition)
//
// The engine, the layer that executes commands, builds the batches for scripts and transactions and
// passes them to [Manager.Commit]. As the Manager's [LeaderService], it also serves the requests
// that precede a commit: fetching keys, and reserving them so that other writes cannot interfere.
// The Manager itself builds only the batches that lock all partitions (see all_partitions.go).
// These are used for flushes, database swaps and backup barriers. A barrier is an empty batch that
// marks a consistent backup position in every partition's log.
//
// A [Keyspace] executes FLUSHALL, FLUSHDB and SWAPDB. In this example, set holds the node's
// partitions and manager is its Manager, which may be nil on a standalone node. The last argument
// of Flush is the client's optional session, by which retries are recognized:
//
//	keyspace := &transactions.Keyspace{Partitions: set, Cluster: manager, Rand: rand.Reader}
//	err := keyspace.Flush(ctx, database.All, nil)
//
// # Invariants
//
//   - A batch takes effect in all of its partitions or in none.
//   - A flush or swap takes effect only once, even though this package retries it if the
//     coordinator fails.
//   - A partition's leader rejects a batch whose timestamp differs too much from its own clock,
//     because the keys would get wrong expiry times (see Manager.checkClock).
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
