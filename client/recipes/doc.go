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
// If the protected data is stored in VegaDB, write it in a transaction that calls [Lock.Require].
//
// Only [Lock.Release] and the TTL hand a lock to someone else. Canceling a context never does. A
// holder that cannot renew its lock is told when a tenth of the TTL is left, provided that no
// server's clock jumps ahead by more than that.
//
// # Keys
//
// A lock named N is the key N. Its value is a random ID, a space and [Options.Owner], as in every
// earlier release. While callers wait, these keys exist too, and they expire if the callers crash:
//
//	N:{N}:lock:queue      a sorted set of the waiters' IDs, ordered by their tickets
//	N:{N}:lock:waiter:ID  a waiter's lease, which it renews by checking the queue periodically
//	N:{N}:lock:wake:ID    a list on which the waiter blocks between checks
//
// A semaphore has "permit" in place of "lock", and stores its permits under the same prefix.
//
// The queue provides fairness, and mutual exclusion never depends on it. A release wakes only the
// first waiter, so a handover takes a constant number of requests. In addition, each waiter checks
// the queue three times per TTL, where the TTL counts as at least 1 and at most 10 seconds. Waiters
// that have crashed delay the others by at most that TTL, regardless of their number. If the first
// 32 have all crashed, the delay is up to five checks instead of three, and the others may briefly
// be served out of order. In very long queues, the checks are 2 ms apart for each waiter ahead.
//
// The queue needs permission to run queue.lua and the commands in it. A user who only has GET, SET
// and DEL polls at least once a second instead, and is not served in order.
package recipes
