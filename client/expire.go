package client

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// NoExpiry is returned by TTL for an entry that never expires.
const NoExpiry time.Duration = -1

// TTL returns the remaining time to live of key, by the server's clock. It returns NoExpiry if the entry
// never expires, and ErrNotFound if there is no entry.
func (c *Client) TTL(ctx context.Context, key string, opts ...Option) (time.Duration, error) {
	cl := c.begin(wire.OpGet, c.stored(key))
	defer c.release(cl)
	cl.req.OpFlags |= wire.GetMeta | wire.GetNoValue
	cl.dst = cl.scratch[:0]
	if err := c.doWith(ctx, cl, opts, readOptions); err != nil {
		return 0, err
	}
	var meta wire.EntryMeta
	if _, err := meta.Decode(cl.dst); err != nil {
		return 0, c.malformed(cl, err)
	}
	if meta.RemainingMs < 0 {
		return NoExpiry, nil
	}
	const longest = int64(1<<63-1) / int64(time.Millisecond)
	return time.Duration(min(meta.RemainingMs, longest)) * time.Millisecond, nil
}

// Expire sets the time to live of key to ttl and returns the entry's new version. It returns
// ErrNotFound if there is no entry. Options: IfNoExpiry, IfExpiry, IfLater, IfEarlier
// (ErrConditionFailed if the condition is not met), and the options of every write.
func (c *Client) Expire(
	ctx context.Context, key string, ttl time.Duration, opts ...Option,
) (version uint64, err error) {
	return c.expire(ctx, key, WithTTL(ttl), opts)
}

// ExpireAt is like Expire, but sets the time at which the entry expires. A time in the past deletes the
// entry.
func (c *Client) ExpireAt(ctx context.Context, key string, t time.Time, opts ...Option) (version uint64, err error) {
	return c.expire(ctx, key, WithExpireAt(t), opts)
}

func (c *Client) expire(ctx context.Context, key string, when Option, opts []Option) (version uint64, err error) {
	cl := c.begin(wire.OpExpire, c.stored(key))
	defer c.release(cl)
	if err := cl.apply([]Option{when}, optTTL|optExpireAt); err != nil {
		return 0, err
	}
	return c.doWrite(ctx, cl, opts, writeOptions|optIfNoExpiry|optIfExpiry|optIfLater|optIfEarlier)
}

// GetAndExpire returns the value of key and sets its time to live to ttl, in one step. Use it for
// sessions that live as long as they are used. version is the new one, so that CompareAndPut can
// save a change of the value. It returns ErrNotFound if there is no entry. Options: those of every write.
func (c *Client) GetAndExpire(
	ctx context.Context, key string, ttl time.Duration, opts ...Option,
) (value []byte, version uint64, err error) {
	cl := c.begin(wire.OpCommand, c.stored(key))
	defer c.release(cl)
	if err := cl.apply(opts, writeOptions); err != nil {
		return nil, 0, err
	}
	cl.setCommand([]string{"GETEX", cl.key, "PX", formatInt(int64(ttlMs(ttl)))})
	if err := c.do(ctx, cl); err != nil {
		return nil, 0, err
	}
	r := reply{rest: cl.dst}
	if value = []byte(asText(&r)); r.err != nil {
		return nil, 0, c.annotate(cl, r.err)
	}
	return value, cl.version, nil
}

// Persist removes the expiry of key, so that it never expires, and returns the entry's version. It
// returns ErrNotFound if there is no entry.
func (c *Client) Persist(ctx context.Context, key string, opts ...Option) (version uint64, err error) {
	cl := c.begin(wire.OpPersist, c.stored(key))
	defer c.release(cl)
	cl.dst = cl.scratch[:0]
	err = c.doWith(ctx, cl, opts, writeOptions)
	if err != nil && !errors.Is(err, ErrConditionFailed) { // it has no expiry
		return 0, err
	}
	return cl.version, nil
}
