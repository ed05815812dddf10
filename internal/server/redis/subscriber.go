package redis

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// subscriber connects a RESP session with package pubsub. It implements pubsub.Connection.
type subscriber struct {
	s       *frontEnd
	client  *pubsub.Client
	arrived session.PendingReply // runs writePushes on the session's goroutine
	woken   atomic.Bool          // arrived is on its way
}

// pubsub returns the session's subscriptions and tracking, and creates them if necessary. It is
// safe for concurrent use, because another client may redirect its invalidations to this one.
func (s *frontEnd) pubsub() *pubsub.Client {
	if u := s.subscriber.Load(); u != nil {
		return u.client
	}
	u := &subscriber{s: s}
	u.client = s.shared.Hub.NewClient(u, s.conn.Status.Proxied.Load())
	u.arrived = s.conn.NewSignal(u.writePushes)
	s.subscriber.CompareAndSwap(nil, u)
	return s.subscriber.Load().client
}

func (u *subscriber) ID() uint64 { return u.s.conn.ID }

func (u *subscriber) User() *auth.User { return u.s.conn.Login.LoadUser() }

func (u *subscriber) Account() *budget.Account { return &u.s.conn.Account }

func (u *subscriber) Queue(bytes int) bool { return u.s.conn.Messages.Queue(bytes) }

func (u *subscriber) Dequeue(bytes int) { u.s.conn.Messages.Dequeue(bytes) }

func (u *subscriber) Wake() {
	if !u.woken.Swap(true) {
		u.arrived.Deliver()
	}
}

func (u *subscriber) Wrote(bytes int, after uint64) {
	u.s.conn.DependOn(after)
	u.s.conn.Messages.Wrote(bytes)
}

// writePushes writes the messages and invalidations that have arrived to the output.
func (u *subscriber) writePushes() {
	u.woken.Store(false)
	if u.s.conn.Closing || u.s.conn.Closed() {
		return
	}
	u.client.WriteInvalidations(&u.s.conn.Out)
	u.writeMessages()
}

// writeMessages writes the messages of channels. While a script or transaction of the client runs,
// which may have published them, they wait for its reply, as in Redis: see Session.emit.
func (u *subscriber) writeMessages() {
	s := u.s
	switch {
	case s.programs > 0 || s.conn.Closing:
	case s.conn.Out.Proto == 2 && !u.client.Subscribed():
		// A transaction has ended the subscriptions. The client would take a message for a reply.
		u.client.WriteMessages(&resp.Writer{})
	default:
		u.client.WriteMessages(&s.conn.Out)
	}
}
