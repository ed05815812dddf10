package pubsub

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"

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

const (
	// messageOverhead is about what a message takes in addition to its payload.
	messageOverhead = 64
	// keepMessages is the greatest capacity of a list of messages that is used again.
	keepMessages = 512
)

// Receive queues a message. It implements Subscriber, and is safe for concurrent use.
func (c *Client) Receive(m *Message) {
	if m.Relayed && !c.proxied {
		return
	}
	size := len(m.Name) + len(m.Channel) + len(m.Payload) + len(m.Key) + messageOverhead
	shared := m.sharedBytes()
	if !c.conn.Queue(size, shared) {
		return
	}
	c.mu.Lock()
	if c.closed { // nobody would release the message
		c.mu.Unlock()
		return
	}
	if shared > 0 && atomic.AddInt32(&m.holders, 1) == 1 {
		c.hub.buffers.Add(shared)
	}
	first := len(c.messages) == 0
	c.messages = append(c.messages, m)
	c.messageBytes += size
	c.mu.Unlock()
	if first {
		c.conn.Wake()
	}
}

// takeMessages empties the queue. The caller passes the results to dequeue.
func (c *Client) takeMessages() (messages []*Message, size int) {
	c.mu.Lock()
	messages = c.messages
	size = c.messageBytes
	c.messages = c.spare
	c.messageBytes = 0
	c.mu.Unlock()
	c.spare = nil
	return messages, size
}

// dequeue releases the memory of the messages that takeMessages has returned.
func (c *Client) dequeue(messages []*Message, size int) {
	allShared := 0
	for _, m := range messages {
		shared := m.sharedBytes()
		if shared > 0 && atomic.AddInt32(&m.holders, -1) == 0 {
			c.hub.buffers.Give(shared)
		}
		allShared += shared
	}
	c.conn.Dequeue(size, allShared)
}

// SharedBytes returns the size of the large messages that wait for this client and for others.
// WriteMessages would copy them, while the other clients keep the originals in memory.
func (c *Client) SharedBytes() (bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.messageBytes < minSharedBytes {
		return 0
	}
	for _, m := range c.messages {
		if atomic.LoadInt32(&m.holders) > 1 {
			bytes += m.sharedBytes()
		}
	}
	return bytes
}

// WriteMessages writes the messages that have arrived, if the user may receive them now.
func (c *Client) WriteMessages(w *resp.Writer) {
	messages, size := c.takeMessages()
	if len(messages) > 0 {
		start := len(w.Buf)
		w.Buf = slices.Grow(w.Buf, size) // in one step
		after := c.writeMessages(w, messages)
		c.dequeue(messages, size) // only now, so that the limit covers them while they are copied
		c.conn.Wrote(len(w.Buf)-start, after)
	}
	if cap(messages) <= keepMessages {
		clear(messages)
		c.spare = messages[:0]
	}
}

// writeMessages returns the log position that the messages depend on. Messages that follow each
// other in one channel are checked once, and begin with the same bytes.
func (c *Client) writeMessages(w *resp.Writer, messages []*Message) (after uint64) {
	user := c.conn.User()
	var last *Message
	var head []byte // of last
	for _, m := range messages {
		sameSubscription := last != nil && m.Kind == last.Kind && m.Name == last.Name
		switch {
		case sameSubscription && m.Kind != Pattern && m.Key == nil:
			w.Raw(head)
		case user.MayReceive(m.Kind.action(), m.Channel) && (m.Key == nil || seesEvent(user, m)):
			start := len(w.Buf)
			writeMessageHead(w, m)
			last = m
			head = w.Buf[start:]
		default:
			continue
		}
		after = max(after, m.After)
		w.Bulk(m.Payload)
	}
	return after
}

// writeMessageHead writes a message without its payload.
func writeMessageHead(w *resp.Writer, m *Message) {
	switch m.Kind {
	case Pattern:
		w.Push(4)
		w.BulkString("pmessage")
		w.BulkString(m.Name)
	case Sharded:
		w.Push(3)
		w.BulkString("smessage")
	default:
		w.Push(3)
		w.BulkString("message")
	}
	w.Bulk(m.Channel)
}
