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

// Options configure a lock.
type Options struct {
	// TTL is how long a lock lasts without its holder. Default 10 s. A shorter time lets others
	// continue sooner after a crash. A longer one survives longer failovers and pauses: it should
	// be at least 3 s.
	TTL time.Duration
	// Owner names the holder of the lock, for people and for Leader.
	Owner string
}

func (o Options) ttl() time.Duration {
	return cmp.Or(max(o.TTL, 0), 10*time.Second)
}

// ErrLost is the cause of the end of Lock.Context if the lock was not released: it could not be
// renewed in time, or another client has deleted it.
var ErrLost = errors.New("the lock is lost")

// Lock is a lock that this program holds, or has held.
type Lock struct {
	db     *client.Client
	key    string
	value  []byte // identifies the holder
	ttl    time.Duration
	token  uint64
	ctx    context.Context
	cancel context.CancelCauseFunc
	ended  chan struct{} // closed when renew has ended
	// version is that of the entry. Only renew uses it, and Release after it.
	version uint64
}

// Acquire waits until it gets the lock at key, or until ctx ends. The lock then renews itself until
// Release, or until ctx ends. Waiting programs do not get the lock in their order.
func Acquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	return acquire(ctx, db, []string{key}, key, o)
}

// TryAcquire is Acquire without waiting. If another program has the lock, it returns nil and no error.
func TryAcquire(ctx context.Context, db *client.Client, key string, o Options) (*Lock, error) {
	l := &Lock{db: db, key: key, ttl: o.ttl(), value: []byte(rand.Text() + " " + o.Owner)}
	began := time.Now()
	version, err := db.Put(ctx, key, l.value, client.IfAbsent(), client.WithTTL(l.ttl))
	switch {
	case errors.Is(err, client.ErrAlreadyExists):
		return nil, nil
	case errors.Is(err, client.ErrUnknownOutcome):
		l.release() // in case the Put has taken effect
		return nil, err
	case err != nil:
		return nil, err
	}
	l.token = version
	l.version = version
	l.ended = make(chan struct{})
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	go l.renew(began.Add(l.ttl))
	return l, nil
}

// acquire waits for one of several locks whose keys begin with prefix.
func acquire(ctx context.Context, db *client.Client, keys []string, prefix string, o Options) (*Lock, error) {
	var changes *client.Watcher
	for {
		for _, key := range keys {
			if l, err := TryAcquire(ctx, db, key, o); l != nil || err != nil {
				return l, err
			}
		}
		if changes == nil { // a lock that is released between the attempt and the watch is found by the next attempt
			var err error
			if changes, err = db.WatchPrefix(ctx, prefix); err != nil {
				return nil, err
			}
			continue
		}
		if err := awaitRelease(ctx, changes, o.ttl()); err != nil {
			return nil, err
		}
	}
}

// awaitRelease waits until a watched lock may be free. The time is limited, because the watch may
// miss a change.
func awaitRelease(ctx context.Context, changes *client.Watcher, most time.Duration) error {
	waiting, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for c, err := range changes.Changes(waiting) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil || c.Type == client.Deleted || c.Type == client.Expired || c.Type == client.Cleared {
			return nil
		}
	}
	return ctx.Err()
}

// Token returns the fencing token: it is higher than that of every earlier holder. See the package comment.
func (l *Lock) Token() uint64 { return l.token }

// Key returns the key of the lock.
func (l *Lock) Key() string { return l.key }

// Context ends when the lock does. Use it for the work that the lock protects. context.Cause
// returns why it has ended.
func (l *Lock) Context() context.Context { return l.ctx }

// Release ends the lock, so that others get it immediately. If no server answers, Release returns after
// the TTL at the latest. More calls have no effect.
func (l *Lock) Release() {
	l.cancel(context.Canceled)
	<-l.ended
}

// renew extends the lock until its context ends. The lock is lost at the time until at the latest,
// by this program's clock: that is earlier than by the server's, which began to count later.
func (l *Lock) renew(until time.Time) {
	defer close(l.ended)
	defer l.release()
	timer := time.NewTimer(l.ttl / 3)
	defer timer.Stop()
	for {
		end := time.AfterFunc(time.Until(until), func() { l.cancel(ErrLost) })
		select {
		case <-l.ctx.Done():
			end.Stop()
			return
		case <-timer.C:
		}
		began := time.Now()
		attempt, cancel := context.WithDeadline(l.ctx, until)
		err := l.extend(attempt)
		cancel()
		end.Stop()
		switch {
		case errors.Is(err, ErrLost):
			l.cancel(ErrLost)
			return
		case err == nil:
			until = began.Add(l.ttl)
			timer.Reset(l.ttl / 3)
		default:
			timer.Reset(l.ttl / 20) // the error may be transient: retry until the lock expires
		}
	}
}

// extend renews the time to live, if the lock is still there.
func (l *Lock) extend(ctx context.Context) error {
	version, err := l.db.Put(ctx, l.key, l.value, client.IfVersion(l.version), client.WithTTL(l.ttl))
	if err == nil {
		l.version = version
		return nil
	}
	if !errors.Is(err, client.ErrVersionMismatch) {
		return err
	}
	if mine, err := l.find(ctx); err != nil { // an earlier attempt may have been executed without a reply
		return err
	} else if !mine {
		return ErrLost
	}
	return l.extend(ctx)
}

// find reads the entry of the lock, and reports whether this Lock still owns it.
func (l *Lock) find(ctx context.Context) (mine bool, err error) {
	entry, err := l.db.GetEntry(ctx, l.key)
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	mine = err == nil && bytes.Equal(entry.Value, l.value)
	if mine {
		l.version = entry.Version
	}
	return mine, err
}

// release deletes the entry if it is still this lock's. If that fails, the entry expires.
func (l *Lock) release() {
	ctx, cancel := context.WithTimeout(context.Background(), l.ttl)
	defer cancel()
	if mine, err := l.find(ctx); err == nil && mine {
		_, _ = l.db.Delete(ctx, l.key, client.IfVersion(l.version))
	}
}
