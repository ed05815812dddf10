package pubsub

import (
	"math"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// Connection is the interface through which this package uses a client's session. Its methods must
// not block, and all except Wrote may be called from any goroutine.
type Connection interface {
	ID() uint64
	// User returns the connection's user with its current permissions, or nil if the client is not
	// authenticated.
	User() *auth.User
	// Queue accounts for a message that is waiting to be sent. size is added to the client's unread
	// bytes. memory is the number of bytes that the message needs for this connection alone, and is
	// charged to the connection. If Queue returns false, the message must be dropped. The
	// connection is then being closed, and all later calls also return false. Dequeue undoes a
	// successful Queue.
	Queue(size, memory int) bool
	Dequeue(size, memory int)
	// Wake asks the connection's goroutine to call ScheduleMessages and WriteInvalidations soon.
	Wake()
	// Wrote reports that the given number of bytes of pushed messages were appended to the output.
	// A message can reveal a write, so the bytes must not be sent until the log is safe (durable)
	// up to the position given by after.
	Wrote(bytes int, after uint64)
}

// A Client holds one connection's Pub/Sub subscriptions and CLIENT TRACKING state, along with the
// messages and cache invalidations that are queued for it. Unless documented otherwise, its methods
// may be called only from the connection's goroutine.
//
// Any goroutine can queue a message. The connection's goroutine first schedules it, which fixes its
// position among the replies, and writes it later when the socket is ready. messages[:scheduled]
// are the messages that have a position but have not been written yet.
type Client struct {
	hub  *Hub
	conn Connection
	// proxied is set if the client sees the whole cluster as one server, as it does on a node's
	// client port or on a router. It must then also hear about changes to keys on other nodes.
	proxied        bool
	usesRelay      bool
	usesEventRelay bool
	// relayedPrefixes holds the prefixes whose changes the relay fetches for this client.
	relayedPrefixes []string

	subscriptions subscriptions
	tracker       *Tracker // nil if CLIENT TRACKING is off
	// restOfPayload is the unwritten part of the first message's payload, if WriteScheduled stopped
	// in the middle of that message.
	restOfPayload []byte
	held          int // number of leading unscheduled messages that HoldMessages has set aside

	mu        sync.Mutex
	closed    bool       // guarded by mu
	messages  []*Message // guarded by mu
	scheduled int        // guarded by mu; number of leading messages with a position in the output
	after     uint64     // guarded by mu; the highest Message.After so far
	inbox     inbox      // guarded by mu
}

// NewClient returns the Pub/Sub and tracking state for a new connection. proxied must be true if
// the client sees the cluster as a single server.
func (h *Hub) NewClient(conn Connection, proxied bool) *Client {
	return &Client{hub: h, conn: conn, proxied: proxied}
}

// Reset removes all subscriptions, turns tracking off, and discards all queued messages and
// invalidations, except for messages that are already scheduled.
func (c *Client) Reset() {
	c.StopTracking()
	c.unsubscribeFromAll()
	c.releaseRelay()
	c.DropMessages(math.MaxInt)
	c.takeInbox()
}

// Close releases all of the client's state after its connection has closed. Unlike Reset, it also
// discards scheduled messages.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	// Unschedule the messages, so that Reset discards them too.
	c.scheduled = 0
	c.mu.Unlock()
	c.restOfPayload = nil
	c.Reset()
}

func (c *Client) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

// JoinForTracking starts the relay, which polls the partition leaders for key changes (see
// relay.go), so that a proxied client receives invalidations from other nodes. It must be called
// before StartTracking, with the same options. It returns false while the relay is still starting,
// which lasts at most three seconds. The caller should then retry the command shortly.
func (c *Client) JoinForTracking(o TrackingOptions) (ready bool) {
	if o.bcast && len(o.prefixes)+len(c.trackedPrefixes()) == 0 {
		return c.joinCluster("")
	}
	return c.joinCluster(o.prefixes...)
}

// JoinForEvents is like JoinForTracking, but must be called before subscribing to a channel for
// which IsEventChannel is true.
func (c *Client) JoinForEvents() (ready bool) {
	if !c.proxied {
		return true
	}
	if !c.usesEventRelay {
		c.usesEventRelay = true
		c.hub.events.acquire()
	}
	return !c.hub.events.starting()
}

// joinCluster makes the client a user of the relay, which also fetches the given prefixes for it.
func (c *Client) joinCluster(prefixes ...string) (ready bool) {
	if !c.proxied {
		return true
	}
	c.setRelayedPrefixes(prefixes)
	if !c.usesRelay {
		c.usesRelay = true
		c.hub.relay.acquire()
	}
	return !c.hub.relay.starting()
}

// releaseRelay gives up the events from other nodes that the client no longer needs.
func (c *Client) releaseRelay() {
	if c.usesEventRelay && c.subscriptions.count == 0 {
		c.usesEventRelay = false
		c.hub.events.release()
	}
	if !c.usesRelay {
		return
	}
	c.setRelayedPrefixes(nil)
	if c.tracker == nil {
		c.usesRelay = false
		c.hub.relay.release()
	}
}

// setRelayedPrefixes tells the relay which prefixes the client needs now, in addition to extra.
func (c *Client) setRelayedPrefixes(extra []string) {
	wanted := slices.Concat(c.trackedPrefixes(), extra)
	c.hub.relay.replacePrefixes(c.relayedPrefixes, wanted)
	c.relayedPrefixes = wanted
}

// trackedPrefixes returns the client's BCAST prefixes.
func (c *Client) trackedPrefixes() []string {
	if c.tracker == nil {
		return nil
	}
	return c.tracker.options.prefixes
}
