package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// An Entry is a key together with its value, version and expiry time.
type Entry struct {
	Key       string
	Value     []byte
	Version   uint64    // increases with every write to the entry
	ExpiresAt time.Time // zero if the entry never expires
	// Typed reports whether the value is a hash, a list or any other type that is not a plain
	// value. In that case, Value holds the serialized form returned by the DUMP command. Only a
	// Scan with WithAllTypes sets Typed.
	Typed bool
}

// Get returns the value stored under key. It returns [ErrNotFound] if the key does not exist. It
// accepts the read options (see [Option]).
func (c *Client) Get(ctx context.Context, key string, opts ...Option) ([]byte, error) {
	return c.get(ctx, key, nil, opts)
}

// get reads the value of key into dst, or into a new slice if dst is nil. On error, it returns dst.
func (c *Client) get(ctx context.Context, key string, dst []byte, opts []Option) ([]byte, error) {
	cl := c.begin(wire.OpGet, c.storedKey(key))
	defer c.release(cl)
	cl.Dst = dst
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return dst, err
	}
	return cl.Dst, nil
}

// GetInto is like [Client.Get], but stores the value in dst and returns the resulting slice. It
// overwrites dst from the beginning, and allocates only if the capacity of dst is too small. The
// caller must not access dst until GetInto returns.
func (c *Client) GetInto(ctx context.Context, key string, dst []byte, opts ...Option) ([]byte, error) {
	return c.get(ctx, key, dst[:0], opts)
}

// GetEntry returns the value, version and expiry time of key. It returns [ErrNotFound] if the key
// does not exist. It accepts the read options (see [Option]).
func (c *Client) GetEntry(ctx context.Context, key string, opts ...Option) (Entry, error) {
	cl := c.begin(wire.OpGet, c.storedKey(key))
	defer c.release(cl)
	cl.Req.OpFlags |= wire.GetMeta
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return Entry{}, err
	}
	var meta wire.EntryMeta
	value, err := meta.Decode(cl.Dst)
	if err != nil {
		return Entry{}, c.malformed(cl, err)
	}
	return Entry{Key: key, Value: value, Version: cl.Version, ExpiresAt: expiryTime(meta.ExpireAt)}, nil
}

// Put stores value under key and returns the entry's new version. By default, it replaces any
// existing value and removes any expiry.
//
// Use [WithTTL], [WithExpireAt] or [KeepTTL] to control the expiry, and [IfAbsent], [IfPresent] or
// [IfVersion] to make the write conditional. Put also accepts [WithPrevious] and the write options
// (see [Option]).
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...Option) (version uint64, err error) {
	cl := c.begin(wire.OpPut, c.storedKey(key))
	defer c.release(cl)
	cl.Value = value
	return c.doWrite(ctx, cl, opts, putOptions)
}

// doWrite applies opts to a PUT, DELETE or EXPIRE call, executes it and returns the entry's new
// version. Unlike doWith, it supports WithPrevious.
func (c *Client) doWrite(ctx context.Context, cl *call, opts []Option, allowed optionKind) (version uint64, err error) {
	if err := cl.apply(opts, allowed); err != nil {
		return 0, err
	}
	if cl.previous == nil {
		cl.Dst = cl.Scratch[:0]
	}
	err = c.do(ctx, cl)
	if decodeErr := cl.fillPrevious(); decodeErr != nil && err == nil {
		err = c.malformed(cl, decodeErr)
	}
	if err != nil {
		return 0, err
	}
	return cl.Version, nil
}

// putOptions is the set of options that Put accepts.
const putOptions = writeOptions | optTTL | optExpireAt | optKeepTTL |
	optIfAbsent | optIfPresent | optIfVersion | optPrevious

// CompareAndPut stores value under key only if the entry still has the given version, and returns
// the new version. A version of 0 requires that the key does not exist. If the version does not
// match, CompareAndPut returns [ErrVersionMismatch], and [Error.Version] holds the current version.
//
// Use it to update a value without overwriting concurrent changes:
//
//	e, err := c.GetEntry(ctx, "profile")
//	...
//	_, err = c.CompareAndPut(ctx, "profile", e.Version, change(e.Value))
//	if errors.Is(err, client.ErrVersionMismatch) {
//		// Another client changed the entry. Read it again and retry.
//	}
//
// CompareAndPut accepts [WithTTL], [WithExpireAt], [KeepTTL], [WithPrevious] and the write options
// (see [Option]).
func (c *Client) CompareAndPut(
	ctx context.Context, key string, version uint64, value []byte, opts ...Option,
) (newVersion uint64, err error) {
	cl := c.begin(wire.OpPut, c.storedKey(key))
	defer c.release(cl)
	cl.Req.OpFlags |= wire.WriteIfVersion
	cl.IfVersion = version
	cl.Value = value
	return c.doWrite(ctx, cl, opts, writeOptions|optTTL|optExpireAt|optKeepTTL|optPrevious)
}

// Delete removes key and reports whether it existed. Deleting a key that does not exist is not an
// error. Delete accepts [IfVersion], [WithPrevious] and the write options (see [Option]).
func (c *Client) Delete(ctx context.Context, key string, opts ...Option) (deleted bool, err error) {
	cl := c.begin(wire.OpDelete, c.storedKey(key))
	defer c.release(cl)
	_, err = c.doWrite(ctx, cl, opts, writeOptions|optIfVersion|optPrevious)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Increment adds delta, which may be negative, to the decimal integer stored under key, and returns
// the new value. It returns [ErrNotInteger] if the current value is not an integer, and
// [ErrOverflow] if the result does not fit in an int64.
//
// A key that does not exist is treated as 0 and created. [WithTTL] and [WithExpireAt] take effect
// only in that case. Increment also accepts the write options (see [Option]).
func (c *Client) Increment(ctx context.Context, key string, delta int64, opts ...Option) (int64, error) {
	cl := c.begin(wire.OpIncrement, c.storedKey(key))
	defer c.release(cl)
	cl.Delta = delta
	cl.Dst = cl.Scratch[:0]
	if err := c.doWith(ctx, cl, opts, writeOptions|optTTL|optExpireAt); err != nil {
		return 0, err
	}
	sum, err := wire.DecodeInt(cl.Dst)
	if err != nil {
		return 0, c.malformed(cl, err)
	}
	return sum, nil
}

// expiryTime converts an expiry in Unix milliseconds to a time.Time. It returns the zero Time for
// 0, which means that the entry never expires.
func expiryTime(ms uint64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(min(ms, math.MaxInt64)))
}
