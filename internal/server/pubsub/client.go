package pubsub

import (
	"math"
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
	proxied   bool
	usesRelay bool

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

// JoinCluster starts the event relay, which polls the partition leaders for key changes (see
// relay.go), so that a proxied client receives events from other nodes. It returns false while the
// relay is still starting, which lasts at most three seconds. The caller should then retry the
// command shortly. JoinCluster must be called before CLIENT TRACKING ON, and before subscribing to
// a channel for which IsEventChannel is true.
func (c *Client) JoinCluster() (ready bool) {
	if !c.proxied {
		return true
	}
	if !c.usesRelay {
		c.usesRelay = true
		c.hub.relay.acquire()
	}
	return !c.hub.relay.starting()
}

// releaseRelay undoes JoinCluster if the client no longer needs events from other nodes.
func (c *Client) releaseRelay() {
	if c.usesRelay && c.tracker == nil && c.subscriptions.count == 0 {
		c.usesRelay = false
		c.hub.relay.release()
	}
}
