package pubsub

import (
	"math"
	"sync"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// Connection is what this package needs from the session of a client. Its methods must not block.
// All but Wrote may be called from any goroutine.
type Connection interface {
	ID() uint64
	// User returns the user with its present rights; nil: not logged in.
	User() *auth.User
	// Queue counts a message of this size as unread, and charges the memory that only this connection
	// needs for it. If Queue returns false, the message is dropped, the connection is being closed, and
	// all later calls return false too. Dequeue reverses Queue.
	Queue(size, memory int) bool
	Dequeue(size, memory int)
	// Wake makes the connection's goroutine call ScheduleMessages and WriteInvalidations soon.
	Wake()
	// Wrote reports bytes of messages in the output. They must not be sent before the log is safe up
	// to the position after.
	Wrote(bytes int, after uint64)
}

// Client has the subscriptions and the tracking of one connection, and what waits for it. Only the
// connection's goroutine may call its methods.
type Client struct {
	hub  *Hub
	conn Connection
	// proxied is set for a client of the client port or a router, which sees the whole cluster.
	proxied   bool
	usesRelay bool

	subscriptions subscriptions
	tracker       *Tracker // nil: CLIENT TRACKING is off
	restOfPayload []byte   // the unwritten part of the first message, if WriteScheduled has stopped in it

	mu        sync.Mutex
	closed    bool       // guarded by mu
	messages  []*Message // guarded by mu
	scheduled int        // guarded by mu; this many of the first messages have a position in the output
	after     uint64     // guarded by mu; the highest Message.After so far
	inbox     inbox      // guarded by mu
}

// NewClient returns the state of a connection. proxied is set for a client that sees a cluster as one server.
func (h *Hub) NewClient(conn Connection, proxied bool) *Client {
	return &Client{hub: h, conn: conn, proxied: proxied}
}

// Reset ends all subscriptions and the tracking, and drops what waits, except for scheduled messages.
func (c *Client) Reset() {
	c.StopTracking()
	c.unsubscribeFromAll()
	c.releaseRelay()
	c.DropMessages(math.MaxInt)
	c.takeInbox()
}

// Close is Reset for a connection that has ended.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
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

// JoinCluster makes the events of other nodes reach this client, if it is proxied. It returns false
// while they are not on their way yet, for at most three seconds. CLIENT TRACKING ON, and SUBSCRIBE
// to a channel for which IsEventChannel is true, should then be tried again in a moment.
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

// releaseRelay reverses JoinCluster if the client needs no events any more.
func (c *Client) releaseRelay() {
	if c.usesRelay && c.tracker == nil && c.subscriptions.count == 0 {
		c.usesRelay = false
		c.hub.relay.release()
	}
}
