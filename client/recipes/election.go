package recipes

import (
	"bytes"
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
)

// This file implements leader election on top of Lock: the leader is whichever process holds the
// lock at the election's key. The lock expires after Options.TTL unless its holder renews it, so
// another candidate takes over if the leader crashes.
//
// A leader that is paused for longer than the TTL may briefly act after it has been replaced. To
// guard against that, it should send its term with every write, and the receiver should reject
// terms lower than the highest that it has seen. A number that is used in this way is called a
// fencing token.

// Lead takes part in the leader election identified by key. It blocks until the caller is elected
// and then calls work. The context passed to work is canceled when leadership is lost or ctx is
// done, and work must then return. Canceling ctx does not end the leadership before work has
// returned. The term argument is a fencing token that increases with each new leader. To make a
// transaction depend on the leadership, call [FromContext] and [Lock.Require].
//
// If leadership is lost, Lead waits for work to return and then campaigns again, for as long as an
// outage lasts. If work returns while the caller is still the leader, Lead steps down and returns
// work's result, so work should retry its own requests. Lead also returns if ctx is done or an
// error is permanent, as described for [Acquire].
func Lead(
	ctx context.Context,
	db *client.Client,
	key string,
	o Options,
	work func(ctx context.Context, term uint64) error,
) error {
	for {
		l, err := Acquire(ctx, db, key, o)
		if err != nil {
			return err
		}
		lost := false
		func() {
			defer l.Release() // even if work panics
			err = work(l.Context(), l.Token())
			lost = errors.Is(context.Cause(l.Context()), ErrLost)
		}()
		if !lost || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
}

// Leader returns the Options.Owner of the current leader or lock holder at key. If there is none,
// ok is false. The result may already be out of date when Leader returns; use client.Watch to
// follow changes.
func Leader(ctx context.Context, db *client.Client, key string) (owner string, ok bool, err error) {
	value, err := db.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return "", false, nil
	}
	// The value is a random ID, a space, and the owner's name.
	_, name, _ := bytes.Cut(value, []byte(" "))
	return string(name), err == nil, err
}
