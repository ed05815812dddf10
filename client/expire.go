package client

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// NoExpiry is returned by [Client.TTL] for an entry that never expires.
const NoExpiry time.Duration = -1

// TTL returns the remaining time to live of key, as measured by the server's clock with millisecond
// precision. It returns [NoExpiry] if the entry never expires, and [ErrNotFound] if the key does
// not exist. It accepts the read options (see [Option]).
func (c *Client) TTL(ctx context.Context, key string, opts ...Option) (time.Duration, error) {
	cl := c.begin(wire.OpGet, c.storedKey(key))
	defer c.release(cl)
	cl.Req.OpFlags |= wire.GetMeta | wire.GetNoValue
	cl.Dst = cl.Scratch[:0]
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return 0, err
	}
	var meta wire.EntryMeta
	if _, err := meta.Decode(cl.Dst); err != nil {
		return 0, c.malformed(cl, err)
	}
	if meta.RemainingMs < 0 {
		return NoExpiry, nil
	}
	// Limit the result to the longest time.Duration, which is about 292 years.
	const maxMs = int64(1<<63-1) / int64(time.Millisecond)
	return time.Duration(min(meta.RemainingMs, maxMs)) * time.Millisecond, nil
}

// Expire sets key to expire after ttl and returns the entry's new version. The duration must be
// positive, and is rounded up to a whole number of milliseconds. Expire returns [ErrNotFound] if
// the key does not exist.
//
// Use [IfNoExpiry], [IfExpiry], [IfLater] or [IfEarlier] to make the change conditional. If the
// condition is not met, Expire returns [ErrConditionFailed]. It also accepts the write options (see
// [Option]).
func (c *Client) Expire(
	ctx context.Context, key string, ttl time.Duration, opts ...Option,
) (version uint64, err error) {
	return c.expire(ctx, key, WithTTL(ttl), opts)
}

// ExpireAt is like [Client.Expire], but sets key to expire at time t. A time in the past deletes
// the entry. The zero time means that the entry never expires, as in [Entry.ExpiresAt], so ExpireAt
// then behaves like [Client.Persist].
func (c *Client) ExpireAt(ctx context.Context, key string, t time.Time, opts ...Option) (version uint64, err error) {
	if t.IsZero() {
		return c.Persist(ctx, key, opts...)
	}
	return c.expire(ctx, key, WithExpireAt(t), opts)
}

// expire implements Expire and ExpireAt. The when argument is a WithTTL or WithExpireAt option.
func (c *Client) expire(ctx context.Context, key string, when Option, opts []Option) (version uint64, err error) {
	cl := c.begin(wire.OpExpire, c.storedKey(key))
	defer c.release(cl)
	if err := cl.apply([]Option{when}, optTTL|optExpireAt); err != nil {
		return 0, err
	}
	return c.doWrite(ctx, cl, opts, writeOptions|optIfNoExpiry|optIfExpiry|optIfLater|optIfEarlier)
}

// GetAndExpire atomically reads the value of key and sets the key to expire after ttl. It is useful
// for a sliding expiry, such as a login session that remains valid as long as it is being used.
//
// The returned version is the entry's new version, so it can be passed to [Client.CompareAndPut] to
// update the value. GetAndExpire returns [ErrNotFound] if the key does not exist. It accepts the
// write options (see [Option]).
func (c *Client) GetAndExpire(
	ctx context.Context, key string, ttl time.Duration, opts ...Option,
) (value []byte, version uint64, err error) {
	cl := c.begin(wire.OpCommand, c.storedKey(key))
	defer c.release(cl)
	if err := cl.apply(opts, writeOptions); err != nil {
		return nil, 0, err
	}
	if ttl <= 0 {
		return nil, 0, invalidArgument("GETEX", key, invalidTTL)
	}
	cl.setCommand([]string{"GETEX", cl.Key, "PX", formatInt(int64(ttlMs(ttl)))})
	if err := c.do(ctx, cl); err != nil {
		return nil, 0, err
	}
	r := reply{rest: cl.Dst}
	if value = asBytes(&r); r.err != nil {
		return nil, 0, c.annotate(cl, r.err)
	}
	return value, cl.Version, nil
}

// Persist removes the expiry from key and returns the entry's version. If the entry has no expiry,
// Persist leaves it unchanged. It returns [ErrNotFound] if the key does not exist. It accepts the
// write options (see [Option]).
func (c *Client) Persist(ctx context.Context, key string, opts ...Option) (version uint64, err error) {
	cl := c.begin(wire.OpPersist, c.storedKey(key))
	defer c.release(cl)
	cl.Dst = cl.Scratch[:0]
	err = c.doWith(ctx, cl, opts, writeOptions)
	// ErrConditionFailed means that the entry had no expiry, which is not an error here.
	if err != nil && !errors.Is(err, ErrConditionFailed) {
		return 0, err
	}
	return cl.Version, nil
}
