package pubsub

import (
	"bytes"
	"maps"

	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// maxSubscriptionBytes limits the memory of one client's channels and patterns: about 100,000
	// short names.
	maxSubscriptionBytes = 32 << 20
	// guaranteedSubscriptionBytes lets each connection have a few subscriptions even when other
	// clients have filled the pool.
	guaranteedSubscriptionBytes = 2 << 10
	// subscriptionOverhead is about what a subscription takes beside its name.
	subscriptionOverhead = 256
)

// Errors of SUBSCRIBE and its relatives. They are shared, so never change them.
var (
	errTooManySubscriptions = resp.Errf(
		"too many subscriptions: those of a client may take %d MiB", maxSubscriptionBytes>>20)
	errBufferLimit = resp.NewError("OOM", "more subscriptions would exceed buffer-limit or the memory budget")
	errRouter      = resp.Err(
		"a router serves this subscription only when all nodes run release 0.4.0 or later: subscribe at a node")
)

// subscriptions are the channels and patterns of a client.
type subscriptions struct {
	names [kinds]map[string]struct{}
	count int
	peak  int // the greatest count since the maps were made
	bytes int // charged to the pool of client state
}

// Subscribed reports whether the client has a subscription.
func (c *Client) Subscribed() bool { return c.subscriptions.count > 0 }

// Count returns the number of the client's subscriptions of one kind.
func (c *Client) Count(kind Kind) int { return len(c.subscriptions.names[kind]) }

// Names returns the client's channels or patterns, in any order.
func (c *Client) Names(kind Kind) (names [][]byte) {
	for name := range c.subscriptions.names[kind] {
		names = append(names, []byte(name))
	}
	return names
}

// IsEventChannel reports whether a subscription can receive keyspace events.
func IsEventChannel(kind Kind, name []byte) bool {
	if kind == Pattern {
		literal := glob.LiteralPrefix(name)
		if bytes.HasPrefix([]byte(eventChannels), literal) || bytes.HasPrefix([]byte(fieldChannels), literal) {
			return true
		}
	}
	return kind != Sharded && hasEventPrefix(name)
}

// Subscribe adds a subscription, unless the client has it already. The caller has checked its rights.
func (c *Client) Subscribe(kind Kind, name []byte) error {
	u := &c.subscriptions
	size := subscriptionBytes(kind, name)
	switch _, known := u.names[kind][string(name)]; {
	case c.hub.node == nil && !c.hub.usesBus() && !reachesRouter(kind, name):
		return errRouter
	case known:
		return nil
	case size > maxSubscriptionBytes-u.bytes:
		return errTooManySubscriptions
	case !c.reserve(size):
		return errBufferLimit
	}
	own := string(name)
	if err := c.hub.Subscribe(kind, own, c); err != nil {
		c.release(size)
		return err
	}
	if c.hub.Bus != nil {
		c.hub.Bus.Subscribe(uint64(kind), own)
	}
	if u.names[kind] == nil {
		u.names[kind] = map[string]struct{}{}
	}
	u.names[kind][own] = struct{}{}
	u.count++
	u.peak = max(u.peak, u.count)
	return nil
}

// reachesRouter reports whether a router gets all messages of a subscription even without the bus.
func reachesRouter(kind Kind, name []byte) bool {
	return kind != Sharded && (string(name) == invalidationChannel || hasEventPrefix(name))
}

// Unsubscribe removes a subscription, if the client has it. Its messages that have arrived still
// wait: call WriteMessages before the confirmation is written.
func (c *Client) Unsubscribe(kind Kind, name []byte) {
	u := &c.subscriptions
	if _, known := u.names[kind][string(name)]; !known {
		return
	}
	c.hub.Unsubscribe(kind, string(name), c)
	if c.hub.Bus != nil {
		c.hub.Bus.Unsubscribe(uint64(kind), string(name))
	}
	delete(u.names[kind], string(name))
	c.release(subscriptionBytes(kind, name))
	u.count--
	u.shrink()
	c.releaseRelay()
}

// Confirm writes the reply to one name of a command such as "subscribe". name is nil if an "unsubscribe" has found
// no subscription.
func (c *Client) Confirm(w *resp.Writer, command string, kind Kind, name []byte) {
	w.Push(3)
	w.BulkString(command)
	if name == nil {
		w.Null()
	} else {
		w.Bulk(name)
	}
	if kind == Sharded { // sharded channels are counted separately
		w.Count(c.Count(Sharded))
	} else {
		w.Count(c.Count(Channel) + c.Count(Pattern))
	}
}

func (c *Client) unsubscribeFromAll() {
	for kind := range kinds {
		for _, name := range c.Names(kind) {
			c.Unsubscribe(kind, name)
		}
	}
}

// subscriptionBytes returns the memory of a subscription.
func subscriptionBytes(kind Kind, name []byte) int {
	size := subscriptionOverhead + len(name)
	if kind == Pattern {
		size += glob.PatternBytes(name)
	}
	return size
}

// reserve charges the memory of a subscription, and reports whether there was room.
func (c *Client) reserve(size int) bool {
	pool := &c.hub.buffers.Pool
	if c.subscriptions.bytes+size <= guaranteedSubscriptionBytes {
		pool.Add(size)
	} else if !pool.Take(size) {
		return false
	}
	c.subscriptions.bytes += size
	return true
}

func (c *Client) release(size int) {
	c.subscriptions.bytes -= size
	c.hub.buffers.Pool.Give(size)
}

// shrink replaces the maps when most subscriptions have ended, because a map never gets smaller.
func (u *subscriptions) shrink() {
	const small = 8
	if u.peak <= max(2*u.count, small) {
		return
	}
	for kind, names := range u.names {
		u.names[kind] = maps.Collect(maps.All(names))
	}
	u.peak = u.count
}
