package pubsub

import (
	"maps"

	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file manages one client's Pub/Sub subscriptions and accounts for their memory. Each
// subscription is recorded in up to three places: in the client, in the hub that delivers messages
// within this process, and on the bus, which tells other servers to forward matching messages here.

const (
	// maxSubscriptionBytes limits the memory used by one client's subscriptions. It is enough for
	// about 100,000 short names.
	maxSubscriptionBytes = 32 << 20
	// guaranteedSubscriptionBytes is the memory that every connection may use for subscriptions,
	// even when other clients have exhausted the client state pool (the shared memory budget for
	// long-lived client state).
	guaranteedSubscriptionBytes = 2 << 10
	// subscriptionOverhead is the approximate memory used by a subscription, not counting its name.
	subscriptionOverhead = 256
)

// Errors returned by the subscribe commands. They are shared and must not be modified.
var (
	errTooManySubscriptions = resp.Errf(
		"too many subscriptions: a client's subscriptions may use at most %d MiB; this one was not added",
		maxSubscriptionBytes>>20)
	errBufferLimit = resp.NewError("OOM", "more subscriptions would exceed buffer-limit or the memory budget")
)

// subscriptions holds the channels and patterns that a client is subscribed to.
type subscriptions struct {
	names [numKinds]map[string]struct{}
	count int
	peak  int // highest count since the maps were allocated
	bytes int // memory charged to the client state pool
}

// Subscribed reports whether the client has any subscriptions.
func (c *Client) Subscribed() bool { return c.subscriptions.count > 0 }

// Count returns the number of subscriptions of the given kind.
func (c *Client) Count(kind Kind) int { return len(c.subscriptions.names[kind]) }

// Names returns the names of the client's subscriptions of the given kind, in no particular order.
func (c *Client) Names(kind Kind) (names [][]byte) {
	for name := range c.subscriptions.names[kind] {
		names = append(names, []byte(name))
	}
	return names
}

// IsEventChannel reports whether a subscription to the given channel or pattern could receive
// keyspace events.
func IsEventChannel(kind Kind, name []byte) bool {
	return mayReceiveEvents(kind, name, "KE"+fieldLetters)
}

// Subscribe subscribes the client to a channel or pattern, unless it is already subscribed. The
// caller must have checked the user's permissions.
func (c *Client) Subscribe(kind Kind, name []byte) error {
	subs := &c.subscriptions
	size := subscriptionBytes(kind, name)
	switch _, known := subs.names[kind][string(name)]; {
	case known:
		return nil
	case size > maxSubscriptionBytes-subs.bytes:
		return errTooManySubscriptions
	case !c.reserve(size):
		return errBufferLimit
	}
	nameCopy := string(name)
	if err := c.hub.Subscribe(kind, nameCopy, c); err != nil {
		c.release(size)
		return err
	}
	c.hub.observeSubscription(kind, name, 1)
	if c.hub.Bus != nil {
		c.hub.Bus.Subscribe(uint64(kind), nameCopy)
	}
	if subs.names[kind] == nil {
		subs.names[kind] = map[string]struct{}{}
	}
	subs.names[kind][nameCopy] = struct{}{}
	subs.count++
	subs.peak = max(subs.peak, subs.count)
	return nil
}

// Unsubscribe removes a subscription, if it exists. Messages that have already arrived stay in the
// queue, so the caller must call WriteMessages before it writes the confirmation.
func (c *Client) Unsubscribe(kind Kind, name []byte) {
	subs := &c.subscriptions
	if _, known := subs.names[kind][string(name)]; !known {
		return
	}
	c.hub.Unsubscribe(kind, string(name), c)
	c.hub.observeSubscription(kind, name, -1)
	if c.hub.Bus != nil {
		c.hub.Bus.Unsubscribe(uint64(kind), string(name))
	}
	delete(subs.names[kind], string(name))
	c.release(subscriptionBytes(kind, name))
	subs.count--
	subs.shrink()
	c.releaseRelay()
}

// Confirm writes the confirmation for one channel or pattern of a command such as "subscribe". name
// is nil if the command was an "unsubscribe" that found no subscriptions.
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
	for kind := range numKinds {
		for _, name := range c.Names(kind) {
			c.Unsubscribe(kind, name)
		}
	}
}

// subscriptionBytes returns the memory used by one subscription.
func subscriptionBytes(kind Kind, name []byte) int {
	size := subscriptionOverhead + len(name)
	if kind == Pattern {
		size += glob.PatternBytes(name)
	}
	return size
}

// reserve charges size bytes for a subscription, and reports whether enough memory was available.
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

// shrink reallocates the maps once half or more of the subscriptions are gone, because Go maps
// never release memory.
func (s *subscriptions) shrink() {
	const small = 8
	if s.peak <= max(2*s.count, small) {
		return
	}
	for kind, names := range s.names {
		s.names[kind] = maps.Collect(maps.All(names))
	}
	s.peak = s.count
}
