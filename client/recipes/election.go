package recipes

import (
	"bytes"
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
)

// Lead waits until this program is the leader at key, and then calls work. Its context ends when
// the leadership does, and work must then return. term is the fencing token: it grows with each leader.
//
// If the leadership is lost, Lead campaigns again after work has returned. It returns the error of
// work, or nil, if work ends as the leader, and the error of ctx when that ends.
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
		err = work(l.Context(), l.Token())
		lost := errors.Is(context.Cause(l.Context()), ErrLost)
		l.Release()
		if !lost || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
}

// Leader returns the Options.Owner of the current leader, or of the holder of a lock. ok is false
// if there is none. It may have changed when Leader returns; client.Watch follows the changes.
func Leader(ctx context.Context, db *client.Client, key string) (owner string, ok bool, err error) {
	value, err := db.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return "", false, nil
	}
	_, name, _ := bytes.Cut(value, []byte(" "))
	return string(name), err == nil, err
}
