// Package recipes has building blocks for programs that cooperate: a lock, a leader election, a
// semaphore and a rate limiter.
//
//	lock, err := recipes.Acquire(ctx, db, "lock:report", recipes.Options{TTL: 10 * time.Second})
//	if err != nil { return err }
//	defer lock.Release()
//	return writeReport(lock.Context(), lock.Token())
//
// # What a lock can promise
//
// A lock is an entry with a time to live, which its holder renews. If the holder dies, the lock
// expires. But a holder can also be paused: by the garbage collector, a full disk, or a laptop that
// sleeps. When it continues, another program may hold the lock. No check before a write helps,
// because the pause can come after the check. So a lock alone prevents most conflicts, not all.
//
// The fencing token closes the gap. It is a number that grows with each holder. The protected
// resource gets the token with each write, and refuses a write whose token is lower than the
// highest that it has seen (Kleppmann, "How to do distributed locking", 2016):
//
//	holder 1   token 33 ──────── paused ────────────────▶ write (33): refused
//	holder 2              token 34 ──▶ write (34): done
//
// For data in VegaDB the version of an entry does the same: read it under the lock, and write with
// client.IfVersion.
//
// Package recipes uses only the public API of package client.
package recipes
