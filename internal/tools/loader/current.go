package loader

import (
	"context"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// ErrUnreadable is returned by Current for a key that exists, but whose value is too large or
// changes too quickly to be read.
var ErrUnreadable = errors.New("the value cannot be read")

// Current returns the value that the key of r has in db, or nil if the key does not exist, and its
// expiration time in Unix milliseconds. It is fastest if the value resembles r in type and size.
// Transient errors are retried for about 30 seconds (see Retry).
func Current(ctx context.Context, db *client.Client, r *Record) (v *rdb.Value, expireAt int64, err error) {
	for attempt := 1; ; attempt++ {
		v, expireAt, err = readCurrent(ctx, db, r)
		if pause, again := Retry(err, attempt); !again || !timeutil.Sleep(ctx, pause) {
			break
		}
	}
	if exceedsLimit(err) || errors.Is(err, errListChanges) {
		err = fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return v, expireAt, err
}

// exceedsLimit reports whether the server rejected a valid read of an existing value, which it does
// if the reply would exceed one of its limits.
func exceedsLimit(err error) bool {
	return errors.Is(err, client.ErrTooLarge) || resp.ErrorClass(err) == "ERR"
}

func readCurrent(ctx context.Context, db *client.Client, r *Record) (*rdb.Value, int64, error) {
	if !r.Typed {
		switch e, err := db.GetEntry(ctx, string(r.Key)); {
		case err == nil:
			return &rdb.Value{Text: e.Value}, max(e.ExpiresAt.UnixMilli(), 0), nil
		case errors.Is(err, client.ErrNotFound):
			return nil, 0, nil
		case !errors.Is(err, client.ErrWrongType):
			return nil, 0, err
		}
	}
	k := &remoteKey{ctx: ctx, db: db, key: r.Key}
	expireAt := max(k.read("PEXPIRETIME").N, 0)
	var payload []byte
	isLarge := len(r.Value) > maxBatchedBytes
	if !isLarge {
		payload = k.read("DUMP").Bulk
	}
	if (isLarge && k.err == nil) || exceedsLimit(k.err) {
		payload, k.err = readInPieces(ctx, db, string(r.Key))
	}
	if k.err != nil || len(payload) == 0 {
		return nil, 0, k.err
	}
	v, err := rdb.Restore(payload)
	return v, expireAt, err
}
