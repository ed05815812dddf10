package recipes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// Options configures a lock.
type Options struct {
	// TTL is how long the lock survives after its holder stops renewing it. The default is 10
	// seconds. A shorter TTL lets others take over sooner after a crash, while a longer TTL
	// tolerates longer failovers and pauses. It should be at least 3 seconds.
	TTL time.Duration
	// Owner is a human-readable name for the holder. It is stored with the lock and returned by
	// Leader.
	Owner string
}

func (o Options) ttl() time.Duration {
	return cmp.Or(max(o.TTL, 0), 10*time.Second)
}

// ErrLost is the cancellation cause of Lock.Context when the lock was lost rather than released,
// because it could not be renewed in time, another client deleted it, or the cluster was replaced.
var ErrLost = errors.New("the lock was lost")

// Lock is a distributed lock that the caller has acquired. A background goroutine renews it until
// it is released or lost. A Lock cannot be reused after that.
type Lock struct {
	db     *client.Client
	key    string
	value  []byte // random ID, a space, and Options.Owner
	ttl    time.Duration
	token  uint64
	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when renew returns
	// version is the last known version of the lock's entry. Once the lock is acquired, only the
	// renew goroutine accesses it.
	version uint64
}

// Acquire blocks until it has acquired the lock at key, or until ctx is done. The lock is then
// renewed automatically until Release is called or ctx is done. The lock is not fair: waiters do
// not necessarily acquire it in arrival order.
func Acquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	return acquire(ctx, db, []string{key}, key, o)
}

// TryAcquire is like Acquire but does not wait. If the lock is already held, it returns a nil Lock
// and a nil error.
func TryAcquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	l := &Lock{db: db, key: key, ttl: o.ttl(), value: []byte(rand.Text() + " " + o.Owner)}
	began := time.Now()
	version, err := db.Put(ctx, key, l.value, client.IfAbsent(), client.WithTTL(l.ttl))
	switch {
	case errors.Is(err, client.ErrAlreadyExists):
		return nil, nil
	case errors.Is(err, client.ErrUnknownOutcome):
		l.release() // in case the Put succeeded
		return nil, err
	case err != nil:
		return nil, err
	}
	// Every write to a key has a higher version than the one before, so the version that created
	// the entry can serve as the fencing token.
	l.token = version
	l.version = version
	l.done = make(chan struct{})
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	go l.renew(began.Add(l.ttl))
	return l, nil
}

// acquire blocks until it has acquired any one of the locks at keys. All keys must start with
// prefix, which acquire watches to learn when a lock becomes free.
func acquire(ctx context.Context, db *client.Client, keys []string, prefix string, o Options) (*Lock, error) {
	var watcher *client.Watcher
	for {
		for _, key := range keys {
			if l, err := TryAcquire(ctx, db, key, o); l != nil || err != nil {
				return l, err
			}
		}
		// Start watching, and then try again right away in case a lock was released before the
		// watch began.
		if watcher == nil {
			var err error
			if watcher, err = db.WatchPrefix(ctx, prefix); err != nil {
				return nil, err
			}
			continue
		}
		if err := awaitRelease(ctx, watcher, o.ttl()); err != nil {
			return nil, err
		}
	}
}

// awaitRelease blocks until a watched lock may have become free. Because the watch can miss a
// change, it also returns nil after timeout.
func awaitRelease(ctx context.Context, watcher *client.Watcher, timeout time.Duration) error {
	waitCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for c, err := range watcher.Changes(waitCtx) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		// A failed watch may have missed a release, so treat it like one and let the caller try
		// again.
		if err != nil || c.Type == client.Deleted || c.Type == client.Expired || c.Type == client.Cleared {
			return nil
		}
	}
	return ctx.Err()
}

// Token returns the lock's fencing token, which is greater than the token of every earlier holder.
// The package documentation explains how to use it.
func (l *Lock) Token() uint64 { return l.token }

// Key returns the key under which the lock is stored.
func (l *Lock) Key() string { return l.key }

// Context returns a context that is canceled when the lock is released or lost. Use it for the work
// that the lock protects. context.Cause reports why it was canceled.
func (l *Lock) Context() context.Context { return l.ctx }

// Release releases the lock so that others can acquire it immediately. If no server responds,
// Release blocks for at most the TTL. Calling it again has no effect.
func (l *Lock) Release() {
	l.cancel(context.Canceled)
	<-l.done
}

// renew extends the lock every third of its TTL until the lock's context is canceled, and then
// releases it.
//
// If no renewal succeeds before expiry, renew declares the lock lost. The expiry time is measured
// from just before the last successful write was sent. The server starts counting the TTL later, so
// the holder always gives up the lock before the server expires it.
func (l *Lock) renew(expiry time.Time) {
	defer close(l.done)
	defer l.release()
	timer := time.NewTimer(l.ttl / 3)
	defer timer.Stop()
	for {
		// Use a separate timer, so that the holder is notified at expiry even while this goroutine
		// is blocked in a renewal.
		expiryTimer := time.AfterFunc(time.Until(expiry), func() { l.cancel(ErrLost) })
		select {
		case <-l.ctx.Done():
			expiryTimer.Stop()
			return
		case <-timer.C:
		}
		began := time.Now()
		attemptCtx, cancel := context.WithDeadline(l.ctx, expiry)
		err := l.extend(attemptCtx)
		cancel()
		expiryTimer.Stop()
		switch {
		case errors.Is(err, ErrLost):
			l.cancel(ErrLost)
			return
		case errors.Is(err, client.ErrClusterReplaced):
			l.cancel(errors.Join(ErrLost, err))
			return
		case err == nil:
			expiry = began.Add(l.ttl)
			timer.Reset(l.ttl / 3)
		default:
			// The error may be transient, so keep retrying until the lock expires.
			timer.Reset(l.ttl / 20)
		}
	}
}

// extend resets the lock's TTL. It returns ErrLost if the entry has been deleted or now belongs to
// another holder.
func (l *Lock) extend(ctx context.Context) error {
	version, err := l.db.Put(ctx, l.key, l.value, client.IfVersion(l.version), client.WithTTL(l.ttl))
	if err == nil {
		l.version = version
		return nil
	}
	if !errors.Is(err, client.ErrVersionMismatch) {
		return err
	}
	// The version also differs if an earlier renewal succeeded but its reply was lost, so check who
	// owns the entry.
	if owned, err := l.checkOwner(ctx); err != nil {
		return err
	} else if !owned {
		return ErrLost
	}
	return l.extend(ctx)
}

// checkOwner reads the lock's entry and reports whether it still belongs to l. If it does,
// checkOwner also refreshes l.version.
func (l *Lock) checkOwner(ctx context.Context) (owned bool, err error) {
	entry, err := l.db.GetEntry(ctx, l.key)
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	owned = err == nil && bytes.Equal(entry.Value, l.value)
	if owned {
		l.version = entry.Version
	}
	return owned, err
}

// release deletes the entry if it still belongs to l. Errors are ignored because the entry expires
// anyway.
func (l *Lock) release() {
	ctx, cancel := context.WithTimeout(context.Background(), l.ttl)
	defer cancel()
	if owned, err := l.checkOwner(ctx); err == nil && owned {
		_, _ = l.db.Delete(ctx, l.key, client.IfVersion(l.version))
	}
}
