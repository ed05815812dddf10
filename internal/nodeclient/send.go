package nodeclient

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file makes single attempts for a proxy, which decides about retries itself and has no goroutine
// waiting for the reply. The Client still learns from each attempt, so that the next one finds better
// routes and connections.

// Attempt describes where and how Send sends a request.
type Attempt struct {
	Partition int // may be AnyPartition
	// Lane is an arbitrary number that selects one of the connections to a node. If InOrder is set,
	// later requests in the same lane cannot overtake this one, as long as no connection fails.
	Lane    uint32
	InOrder bool
	// Timeout limits the attempt if it is positive and shorter than Options.Timeout.
	Timeout time.Duration
	// Abandon, if it is not nil, makes the attempt time out soon after the channel is closed.
	Abandon <-chan struct{}

	// The remaining fields come from the earlier attempts of the request. AtLeader sends a read to the
	// leader even if a follower could serve it, and Rotation varies the choice among followers. Leader
	// is the address to which a script without keys has been redirected.
	AtLeader bool
	Rotation uint32
	Leader   string
}

// A Receiver is notified of the outcome of Send.
type Receiver interface {
	// Receive is called exactly once, from any goroutine, and must not block. If outcome is
	// retry.Replied, err is nil. Otherwise err has the same meaning as for Forward.
	Receive(outcome retry.Outcome, err error)
}

// A Reserver accounts for the memory of a large reply before that memory is allocated. Send uses its
// Receiver if that is also a Reserver, and Forward uses the one in its context (see WithReserver).
type Reserver interface {
	// ReserveReply is called when a large reply begins to arrive, with the size of its body. If it
	// returns false, the body is discarded, and the request completes with only the reply's header.
	// It is called with a connection's lock held, so it must neither block nor use the Client.
	ReserveReply(bytes int) bool
}

type reserverKey struct{}

// WithReserver returns a context that makes Forward consult r about a large reply.
func WithReserver(ctx context.Context, r Reserver) context.Context {
	return context.WithValue(ctx, reserverKey{}, r)
}

// detached holds the additional state of a call made by Send, whose outcome is delivered to a
// receiver instead of a waiting goroutine.
type detached struct {
	client  *Client
	to      Receiver
	reply   *wire.Response
	lane    uint32
	abandon <-chan struct{}
	inOrder bool // do not send it as a large frame, which later requests can overtake
	// extraTicks is the number of additional sweeper ticks for which the call may wait, as long as
	// the node remains responsive. behindBulkJob is set once the call has been granted extra time
	// because the node reported a bulk job. See sweeper.allowForBulkJob.
	extraTicks    int
	behindBulkJob bool
}

func (d *detached) isAbandoned() bool {
	select {
	case <-d.abandon:
		return true
	default:
		return false
	}
}

// Send makes one attempt to send req, and reports the outcome by calling to.Receive, possibly before
// Send returns. The caller must not access req or reply until then. The header of req is sent
// unchanged, and the reply body is stored in reply.Body if it fits. After NOT_LEADER, reply.Leader is
// set only if there is another node to try immediately.
func (c *Client) Send(a Attempt, req *wire.Request, reply *wire.Response, to Receiver) {
	cl := c.rawCall(a.Partition, req)
	cl.Dst = reply.Body[:0]
	cl.reserver, _ = to.(Reserver)
	cl.noSession = true
	cl.detached = detached{client: c, to: to, reply: reply, lane: a.Lane, abandon: a.Abandon, inOrder: a.InOrder}
	cl.Try.AtLeader = a.AtLeader
	cl.rotation += a.Rotation
	if a.Leader != "" && cl.keyless() {
		c.redirect(cl, nil, a.Leader)
	}
	s := &c.sweeper
	s.setTimeout(cl, false)
	if a.Timeout > 0 && a.Timeout < c.opts.Timeout {
		cl.expires = s.now.Load() + uint32(a.Timeout/s.tick) + 2 // allow for two partial ticks
	}
	switch {
	case c.launch(context.Background(), cl) != nil:
	case cl.Try.Outcome == retry.Untried:
		outcome, err := c.requestConnection(cl)
		c.Release(cl)
		to.Receive(outcome, err)
	default:
		c.deliver(cl)
	}
}

// requestConnection starts connecting to the node for a call that has found no connection. It returns
// the outcome of that attempt, which is retry.Canceled if another attempt would be futile.
func (c *Client) requestConnection(cl *Call) (retry.Outcome, error) {
	if c.IsClosed() {
		return retry.Canceled, c.Annotate(cl, c.ClosedError())
	}
	n := c.route(cl)
	dialErr := n.linkOf(cl).lastError()
	clustered := c.routes.Load() != nil
	if e, ok := errors.AsType[*Error](dialErr); ok && retry.Permanent(wire.Status(e.Status), clustered) {
		return retry.Canceled, c.Annotate(cl, e)
	}
	n.start()
	if clustered { // the leader may have changed
		c.refreshSoon()
	}
	return retry.LostUnsent, c.Annotate(cl, cl.notConnected(nil, dialErr, clustered))
}

// deliver passes the outcome of a call made by Send to its receiver, and releases the call.
func (c *Client) deliver(cl *Call) {
	to := cl.detached.to
	reply := cl.detached.reply
	outcome := cl.Try.Outcome
	var err error
	if outcome == retry.Replied {
		cl.copyReply(reply)
	} else {
		err = c.failure(cl, nil)
	}
	if cl.repliedWith(wire.NotLeader) && c.redirect(cl, cl.Via.link.node, cl.leader) && cl.leader != "" {
		reply.Flags |= wire.ReplyLeader
		reply.Leader = []byte(cl.leader)
	}
	if cl.Try.SuggestsStaleRoutes() && (outcome == retry.Replied || c.routes.Load() != nil) {
		c.refreshSoon()
	}
	c.Release(cl)
	to.Receive(outcome, err)
}

// RereadClocks replaces the connections whose reading of the server's clock is old, so that Offer
// reports a current one. A proxy calls it when a node rejects a fresh session.
func (c *Client) RereadClocks() {
	for _, n := range *c.all.Load() {
		for cn := range n.conns {
			if cn.clock.IsOld(retry.DefaultAges(), time.Now()) {
				cn.fail(errClockJumped)
			}
		}
	}
}
