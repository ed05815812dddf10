// Package recipes provides coordination primitives for distributed applications: a lock, leader
// election, a semaphore and a rate limiter. They are built entirely on the public API of package
// client.
//
//	lock, err := recipes.Acquire(ctx, db, "lock:report", recipes.Options{TTL: 10 * time.Second})
//	if err != nil { return err }
//	defer lock.Release()
//	return writeReport(lock.Context(), lock.Token())
//
// # Lock guarantees
//
// A lock is a key with a TTL that its holder renews in the background. If the holder crashes, the
// renewals stop and the lock expires. However, a holder can also be paused for longer than the TTL,
// for example by the garbage collector, a full disk or a laptop going to sleep. When it resumes,
// another process may hold the lock. Checking the lock before each write does not solve this,
// because the pause can occur between the check and the write. A lock on its own therefore prevents
// most conflicts, but not all of them.
//
// Fencing tokens prevent the remaining conflicts. A fencing token is a number that increases every
// time the lock is acquired. The holder sends its token with every write to the protected resource,
// and the resource rejects any write whose token is lower than the highest one it has seen
// (Kleppmann, "How to do distributed locking", 2016):
//
//	holder 1   token 33 ──────── paused ────────────────▶ write (33): rejected
//	holder 2              token 34 ──▶ write (34): accepted
//
// If the protected data is stored in VegaDB, entry versions serve the same purpose: read the entry
// while holding the lock, and write it back with client.IfVersion.
package recipes
