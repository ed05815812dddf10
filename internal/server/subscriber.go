package server

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// subscriber connects a RESP session with package pubsub. It implements pubsub.Connection.
type subscriber struct {
	s       *respSession
	client  *pubsub.Client
	arrived wait        // runs writePushes on the session's goroutine
	woken   atomic.Bool // arrived is on its way
}

// pubsub returns the session's subscriptions and tracking, and creates them if necessary. It is
// safe for concurrent use, because another client may redirect its invalidations to this one.
func (s *Session) pubsub() *pubsub.Client {
	if u := s.meta.subscriber.Load(); u != nil {
		return u.client
	}
	u := &subscriber{s: &s.resp}
	u.client = s.srv.hub.NewClient(u, s.meta.proxied.Load())
	u.arrived.s = s
	u.arrived.push = u.writePushes
	s.meta.subscriber.CompareAndSwap(nil, u)
	return s.meta.subscriber.Load().client
}

func (u *subscriber) ID() uint64               { return u.s.id }
func (u *subscriber) User() *auth.User         { return u.s.sharedUser() }
func (u *subscriber) Account() *budget.Account { return &u.s.account }
func (u *subscriber) Queue(bytes int) bool     { return u.s.queueMessage(bytes) }
func (u *subscriber) Dequeue(bytes int)        { u.s.dequeueMessages(bytes) }

func (u *subscriber) Wake() {
	if !u.woken.Swap(true) {
		u.s.link.deliver(&u.arrived)
	}
}

func (u *subscriber) Wrote(bytes int, after uint64) {
	u.s.depend(after)
	u.s.wroteMessages(bytes)
}

// writePushes writes the messages and invalidations that have arrived to the output.
func (u *subscriber) writePushes() {
	u.woken.Store(false)
	if u.s.closing || u.s.closed() {
		return
	}
	u.client.WriteInvalidations(&u.s.w)
	u.writeMessages()
}

// writeMessages writes the messages of channels. While a script or transaction of the client runs,
// which may have published them, they wait for its reply, as in Redis: see Session.emit.
func (u *subscriber) writeMessages() {
	s := u.s
	switch {
	case s.programs > 0 || s.closing:
	case s.w.Proto == 2 && !u.client.Subscribed():
		// A transaction has ended the subscriptions. The client would take a message for a reply.
		u.client.WriteMessages(&resp.Writer{})
	default:
		u.client.WriteMessages(&s.w)
	}
}
