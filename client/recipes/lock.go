package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Options configures a lock.
type Options struct {
	// TTL is how long the lock survives after its holder stops renewing it. The default is 10
	// seconds. A shorter TTL lets others take over sooner after a crash, while a longer TTL
	// tolerates longer failovers and pauses. It should be at least 3 seconds. It is rounded down to
	// whole milliseconds, but to no less than one.
	TTL time.Duration
	// Owner is a human-readable name for the holder. It is stored with the lock and returned by
	// Leader.
	Owner string
}

func (o Options) ttl() time.Duration {
	return max(cmp.Or(max(o.TTL, 0), 10*time.Second).Truncate(time.Millisecond), time.Millisecond)
}

// ErrLost is the cancellation cause of Lock.Context when the lock was lost rather than released,
// because it could not be renewed in time, another client deleted it, the client was closed, or the
// cluster was replaced. It is also the error of a transaction that requires a lock that is no
// longer held.
var ErrLost = errors.New("the lock was lost")

// Lock is a distributed lock that the caller has acquired. A background goroutine renews it until
// it is released or lost. A Lock cannot be reused after that. Its methods are safe for concurrent
// use.
type Lock struct {
	claim *claim // not modified while the lock is held
	token uint64

	held       context.Context // canceled only when the lock is released or lost
	cancelHeld context.CancelCauseFunc
	work       context.Context // also canceled with the context that was passed to Acquire
	cancelWork context.CancelCauseFunc
	release    func() // runs only once
}

// Acquire blocks until it has acquired the lock at key. Waiters acquire the lock in the order in
// which they arrived. Acquire keeps waiting through any outage, and fails only if ctx is done or
// the error is permanent, such as [client.ErrPermission], [client.ErrClosed] or
// [client.ErrClusterReplaced]. It then takes up to a second to leave the queue.
//
// The caller must call [Lock.Release]. Canceling ctx cancels [Lock.Context], which asks the work to
// stop, but the lock is still renewed while the work finishes.
func Acquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	return newClaim(db, keyPrefix(key, "lock"), []string{key}, o).acquire(ctx)
}

// TryAcquire is like Acquire but makes only one attempt, which takes at most 10 seconds. If the
// lock is held, or others are waiting for it, TryAcquire returns a nil Lock and a nil error.
func TryAcquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	c := newClaim(db, keyPrefix(key, "lock"), []string{key}, o)
	l, _, err := c.attempt(ctx, takeOnly)
	if err != nil {
		return nil, c.abandon(ctx, err)
	}
	return l, nil
}

// newLock starts renewing the permit that c has taken with a request that was sent after began.
func newLock(ctx context.Context, c *claim, token uint64, began time.Time) *Lock {
	l := &Lock{claim: c, token: token}
	l.held, l.cancelHeld = context.WithCancelCause(context.WithoutCancel(ctx))
	l.work, l.cancelWork = context.WithCancelCause(context.WithValue(ctx, lockKey{}, l))
	context.AfterFunc(l.held, c.db.OnRequire(c.key, token, l.checkToken))
	var renewer sync.WaitGroup
	l.release = sync.OnceFunc(func() {
		l.end(context.Canceled)
		renewer.Wait()
		c.release(ctx, min(c.ttl, requestTimeout))
	})
	renewer.Go(func() { l.renew(began) })
	return l
}

type lockKey struct{}

// FromContext returns the lock from whose [Lock.Context] ctx is derived, or nil if there is none.
// The function that [Lead] calls can use it to obtain the leader's lock.
func FromContext(ctx context.Context) *Lock {
	l, _ := ctx.Value(lockKey{}).(*Lock)
	return l
}

// Token returns the lock's fencing token, which is greater than the token of every earlier holder.
// The package documentation explains how to use it.
func (l *Lock) Token() uint64 { return l.token }

// Key returns the key under which the lock is stored. Every renewal changes the key's version, so
// use [Lock.Require] to make a write depend on the lock.
func (l *Lock) Key() string { return l.claim.key }

// Context returns a context for the work that the lock protects. It is canceled when the lock is
// released or lost, and when the context that was passed to Acquire is done. context.Cause reports
// the reason.
func (l *Lock) Context() context.Context { return l.work }

// Done returns a channel that is closed when the lock is released or lost. Unlike [Lock.Context],
// it does not depend on the context that was passed to Acquire, so work that continues during a
// graceful shutdown can still learn that it must stop immediately.
func (l *Lock) Done() <-chan struct{} { return l.held.Done() }

// Err returns nil until [Lock.Done] is closed. It then returns an error that matches [ErrLost] if
// the lock was lost, and context.Canceled if it was released.
func (l *Lock) Err() error { return context.Cause(l.held) }

// Require makes tx commit only if the lock is still held at that moment, no matter how often it has
// been renewed. Otherwise, [client.Client.Transact] writes nothing and returns [ErrLost]. The
// transaction must use the same database as the lock.
func (l *Lock) Require(tx *client.Txn) {
	// Read the lock as late as possible, because a renewal after the read causes a retry.
	tx.BeforeCommit(func(ctx context.Context) error { return l.check(ctx, tx) })
}

// check reads the lock in tx, and returns ErrLost unless it is still held.
func (l *Lock) check(ctx context.Context, tx *client.Txn) error {
	if l.Err() != nil {
		return ErrLost
	}
	err := l.claim.checkValue(tx.Get(ctx, l.Key()))
	if errors.Is(err, ErrLost) {
		// Tell the holder now instead of at its next renewal, unless the read was stale.
		if _, err := l.claim.readVersion(ctx); errors.Is(err, ErrLost) {
			l.end(ErrLost)
		}
	}
	return err
}

// checkToken is like check, for a transaction that has passed the lock's key and token to
// [client.Txn.Require], and therefore expects that method's error.
func (l *Lock) checkToken(ctx context.Context, tx *client.Txn) error {
	err := l.check(ctx, tx)
	if errors.Is(err, ErrLost) {
		return fmt.Errorf("%w: %w", err, client.ErrVersionMismatch)
	}
	return err
}

// Release cancels [Lock.Context] and hands the lock to the next waiter. Call it only after the work
// has stopped. If no server responds, Release blocks for the TTL or 10 seconds, whichever is less,
// and leaves the lock to expire. Calling it again has no effect.
func (l *Lock) Release() { l.release() }

// end tells the holder that it no longer holds the lock, and stops the renewals.
func (l *Lock) end(cause error) {
	l.cancelWork(cause)
	l.cancelHeld(cause)
}

// renew extends the lock every third of its TTL until it is released or lost. The lock was last
// written by a request that was sent after renewed.
//
// The server starts counting the TTL later than renewed. If no renewal succeeds, the holder is told
// when a tenth of the TTL is still left, which allows for clock drift and for the work to stop.
func (l *Lock) renew(renewed time.Time) {
	ttl := l.claim.ttl
	lifetime := ttl - ttl/10
	// The timer also interrupts a renewal that is waiting for its reply.
	expiry := time.AfterFunc(lifetime-time.Since(renewed), func() { l.end(ErrLost) })
	defer expiry.Stop()
	version := l.token
	for delay := ttl/3 - time.Since(renewed); timeutil.Sleep(l.held, delay); {
		began := time.Now()
		ctx, cancel := context.WithDeadline(l.held, renewed.Add(lifetime))
		var err error
		version, err = l.extend(ctx, version)
		cancel()
		switch {
		case err == nil:
			renewed = began
			expiry.Reset(lifetime - time.Since(renewed))
			delay = ttl/3 - time.Since(renewed)
		case errors.Is(err, ErrLost):
			l.end(ErrLost)
		case isClientDead(err):
			l.end(errors.Join(ErrLost, err))
		default:
			delay = ttl / 20
		}
	}
}

// extendScript resets the TTL of KEYS[1] to ARGV[2] milliseconds if its value is ARGV[1].
const extendScript = `return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PEXPIRE', KEYS[1], ARGV[2])`

// extend resets the lock's TTL. It takes and returns the last known version of the entry. It returns
// ErrLost if the entry has been deleted or now belongs to another holder.
func (l *Lock) extend(ctx context.Context, version uint64) (uint64, error) {
	c := l.claim
	for {
		// A Put needs no permission to run scripts, and does not wait behind the waiters' scripts.
		next, err := c.db.Put(ctx, c.key, []byte(c.value()), client.IfVersion(version), client.WithTTL(c.ttl))
		switch {
		case err == nil:
			return next, nil
		case errors.Is(err, client.ErrMemoryLimit): // a full node still accepts a new expiry
			extended, err := eval(ctx, c.db, extendScript, 1, c.key, c.value(), c.ttl.Milliseconds())
			if err == nil && extended != int64(1) {
				err = ErrLost
			}
			return version, err
		case !errors.Is(err, client.ErrVersionMismatch):
			return version, err
		}
		// The version also differs after a renewal whose reply was lost, and after a restore.
		if next, err = c.readVersion(ctx); err != nil {
			return version, err
		}
		version = next
	}
}
