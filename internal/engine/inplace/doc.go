// Package inplace lets a request on a single node change the tables themselves, although its keys and writes are
// known only while it runs. It serves a shortcut: see optimistic/in_place.go. The method is two-phase locking
// with an undo log:
//
//	t.Begin(r)
//	t.Use(key, true)  // locks the key's partition and stripe, and saves its old state
//	t.Apply(…)        // changes the table, and keeps the effect for the partition's log entry
//	t.Commit()        // or t.Rollback()
//
// Commit appends one entry for each partition. Recovery executes its ops again, with the same time and the same
// index, so it gets the same data.
//
// # Invariants
//
//   - No other goroutine sees a change before the log has accepted it. The stripes stay locked, and keyspace
//     events are held back until Commit.
//   - There is no deadlock. The first Use waits for the locks of all declared keys, in the order of their
//     partitions, like every other writer. Any other lock is only tried.
//   - An error means only that the request cannot run in place now. After Rollback the tables are as before, and
//     the caller executes the request as an optimistic job.
//
// While it holds locks, the caller must not wait for anything, nor call a method of the node that locks a
// partition or a stripe.
package inplace
