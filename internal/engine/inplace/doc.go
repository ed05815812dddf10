// Package inplace lets a request on a standalone node modify the tables directly, even though its
// keys and writes are discovered only as it runs.
//
// A script normally runs as an optimistic job: it works on private copies of its keys, and commits
// only if the originals have not changed. For a short script, it is cheaper to lock the keys and
// modify them in place. This package supports that fast path (optimistic/in_place.go) using
// two-phase locking with an undo log:
//
//	t.Begin(r)
//	t.Use(key, true)  // locks the key's partition and stripe, and saves its old state
//	t.Apply(…)        // modifies the table, and records the effect for the log entry
//	t.Commit()        // or t.Rollback()
//
// There are two levels of locks. The keyspace is divided into partitions, and each partition's hash
// table is divided into stripes that have their own mutexes.
//
// Commit appends one entry per partition to the write-ahead log. After a restart, recovery executes
// the entry's operations again with the same time and log index, and therefore arrives at the same
// data.
//
// # Invariants
//
//   - No other goroutine can observe a change before the log has accepted it. The stripes stay
//     locked, and keyspace events are buffered until Commit.
//   - Deadlock is impossible. The first call to Use waits for the locks of all keys that the
//     request declares, such as a script's KEYS, in partition order like every other writer. Any
//     further lock is acquired only if it is immediately available.
//   - An error means only that the request cannot run in place right now. Rollback restores the
//     tables to their previous state, and the caller then executes the request as an optimistic
//     job.
//
// While the transaction holds locks, the caller must not block, and must not call any method of the
// node that locks a partition or a stripe.
package inplace
