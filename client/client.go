package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Entry is a key with its value, version and expiry.
type Entry struct {
	Key       string
	Value     []byte
	Version   uint64    // changes with every write of the entry
	ExpiresAt time.Time // zero if it never expires
	// Typed is set if the value is a hash, a list or of another type. Value is then the payload of
	// the command DUMP. Only Scan with WithAllTypes sets it.
	Typed bool
}

// Get returns the value of key, or ErrNotFound.
func (c *Client) Get(ctx context.Context, key string, opts ...Option) ([]byte, error) {
	return c.get(ctx, key, nil, opts)
}

// get reads a value into dst, or into new memory if dst is nil. After an error it returns dst.
func (c *Client) get(ctx context.Context, key string, dst []byte, opts []Option) ([]byte, error) {
	cl := c.begin(wire.OpGet, c.stored(key))
	defer c.release(cl)
	cl.dst = dst
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return dst, err
	}
	return cl.dst, nil
}

// GetInto is like Get, but stores the value in dst and returns the resulting slice. It overwrites dst from
// the start and grows it if necessary. If dst is large enough, the call allocates no memory. Do not use dst
// before GetInto returns.
func (c *Client) GetInto(ctx context.Context, key string, dst []byte, opts ...Option) ([]byte, error) {
	return c.get(ctx, key, dst[:0], opts)
}

// GetEntry returns the value, version and expiry of key, or ErrNotFound.
func (c *Client) GetEntry(ctx context.Context, key string, opts ...Option) (Entry, error) {
	cl := c.begin(wire.OpGet, c.stored(key))
	defer c.release(cl)
	cl.req.OpFlags |= wire.GetMeta
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return Entry{}, err
	}
	var meta wire.EntryMeta
	value, err := meta.Decode(cl.dst)
	if err != nil {
		return Entry{}, c.malformed(cl, err)
	}
	return Entry{Key: key, Value: value, Version: cl.version, ExpiresAt: expiryTime(meta.ExpireAt)}, nil
}

// Put stores value under key and returns the entry's new version. Options:
// WithTTL, WithExpireAt, KeepTTL, IfAbsent, IfPresent, IfVersion, WithPrevious,
// WithDurability, WithAcks, WithReceipt.
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...Option) (version uint64, err error) {
	cl := c.begin(wire.OpPut, c.stored(key))
	defer c.release(cl)
	cl.value = value
	return c.doWrite(ctx, cl, opts, putOptions)
}

// doWrite is doWith for a PUT, DELETE or EXPIRE. It returns the new version.
func (c *Client) doWrite(ctx context.Context, cl *call, opts []Option, allowed optionKind) (version uint64, err error) {
	if err := cl.apply(opts, allowed); err != nil {
		return 0, err
	}
	if cl.previous == nil {
		cl.dst = cl.scratch[:0]
	}
	err = c.do(ctx, cl)
	if malformed := cl.fillPrevious(); malformed != nil && err == nil {
		err = c.malformed(cl, malformed)
	}
	if err != nil {
		return 0, err
	}
	return cl.version, nil
}

const putOptions = writeOptions | optTTL | optExpireAt | optKeepTTL |
	optIfAbsent | optIfPresent | optIfVersion | optPrevious

// CompareAndPut stores value only if the entry still has the given version; version 0 means "only if there
// is no entry". It returns the new version, or ErrVersionMismatch with the current version in
// Error.Version. Use it to change a value without losing the changes of others:
//
//	e, err := c.GetEntry(ctx, "profile")
//	…
//	_, err = c.CompareAndPut(ctx, "profile", e.Version, change(e.Value))   // on ErrVersionMismatch, start over
func (c *Client) CompareAndPut(
	ctx context.Context, key string, version uint64, value []byte, opts ...Option,
) (newVersion uint64, err error) {
	cl := c.begin(wire.OpPut, c.stored(key))
	defer c.release(cl)
	cl.req.OpFlags |= wire.WriteIfVersion
	cl.ifVersion = version
	cl.value = value
	return c.doWrite(ctx, cl, opts, writeOptions|optTTL|optExpireAt|optKeepTTL|optPrevious)
}

// Delete removes the entry of key and reports whether there was one. Options:
// IfVersion, WithPrevious, WithDurability, WithAcks, WithReceipt.
func (c *Client) Delete(ctx context.Context, key string, opts ...Option) (deleted bool, err error) {
	cl := c.begin(wire.OpDelete, c.stored(key))
	defer c.release(cl)
	_, err = c.doWrite(ctx, cl, opts, writeOptions|optIfVersion|optPrevious)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Increment adds delta, which may be negative, to the decimal integer in key, and returns the sum. If the
// entry does not exist, it starts at 0. WithTTL and WithExpireAt apply only in that case.
func (c *Client) Increment(ctx context.Context, key string, delta int64, opts ...Option) (int64, error) {
	cl := c.begin(wire.OpIncrement, c.stored(key))
	defer c.release(cl)
	cl.delta = delta
	cl.dst = cl.scratch[:0]
	if err := c.doWith(ctx, cl, opts, writeOptions|optTTL|optExpireAt); err != nil {
		return 0, err
	}
	sum, err := wire.DecodeInt(cl.dst)
	if err != nil {
		return 0, c.malformed(cl, err)
	}
	return sum, nil
}

// expiryTime converts unix ms; 0 means "never".
func expiryTime(ms uint64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(min(ms, math.MaxInt64)))
}
