package nodeclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file lets a proxy use a Client to relay requests that are already encoded in VegaDB's native
// protocol. The Client contributes routing, connections and retries. The request keeps the original
// sender's session ID and sequence number, which are the idempotency key by which the cluster
// applies a retried write only once.
//
// The epoch in a header is the version of the cluster's topology that the sender knows. It applies
// to a single hop, so it is not relayed in either direction.

// AnyPartition is used in place of a partition number for a request that any node can execute, and
// for a COMMAND that declares no keys.
const AnyPartition = -1

// Forward sends a native protocol request to the node that serves the given partition, and waits
// for the reply.
//
// The client sets the ID, deadline and epoch in the request header, and sends everything else
// unchanged, including the session and sequence number. The deadline is taken from ctx unless req
// has wire.FlagTimeLimit set. The caller must not modify req until Forward returns. Forward itself
// modifies req only to add wire.CommandAcross if a node redirects the request to the coordinator.
//
// If a node replies, Forward stores the reply and a copy of its body in *reply and returns nil,
// even if the node rejected the request. The ID in the reply is not meaningful. If no node replies,
// Forward returns an *Error, which matches ErrUnknownOutcome if req may have been executed.
func (c *Client) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	return c.ForwardWith(ctx, partition, req, reply, ForwardOptions{})
}

// ForwardOptions holds the parameters of ForwardWith. All fields are optional.
type ForwardOptions struct {
	// MayHaveExecuted marks a write in a session that an earlier attempt may already have executed.
	MayHaveExecuted bool
	// Extended lets an attempt run past the deadline, by at least Extra, while it is queued behind a
	// bulk job (see BulkWait). It replaces the call's context during each attempt. No new attempt
	// starts after the deadline, which the call's context must have.
	Extended context.Context
	Extra    time.Duration
	// MayRetry is called before retrying a write whose reply did not fit in the partition's reply
	// budget. It should block while the caller has no memory for a large reply, and return false to
	// prevent further attempts.
	MayRetry func(context.Context) bool
}

// ForwardWith is like Forward, but accepts options.
func (c *Client) ForwardWith(
	ctx context.Context, partition int, req *wire.Request, reply *wire.Response, o ForwardOptions,
) error {
	if req.Op == wire.OpScan && !o.MayHaveExecuted && c.SearchPartition(ctx, partition) && ctx.Err() == nil {
		// The cursor is past the last partition, so the scan is complete.
		*reply = wire.Response{Status: wire.OK, Body: wire.BeginScanPage(nil)}
		wire.FinishScanPage(reply.Body, 0, 0, 0)
		return nil
	}
	cl := c.rawCall(partition, req)
	cl.forwarding = o
	cl.Try.MayHaveExecuted = o.MayHaveExecuted
	cl.markRetry()
	defer c.Release(cl)
	if req.Flags&wire.FlagTimeLimit == 0 {
		cl.Req.Flags &^= wire.FlagDeadline
	}
	err := c.Do(ctx, cl)
	if cl.across() {
		req.OpFlags |= wire.CommandAcross
	}
	if cl.Try.Outcome != retry.Replied || cl.OutcomeUnknown() {
		return err
	}
	cl.copyReply(reply)
	return nil
}

// attemptContext returns the context for one attempt of cl. This is normally ctx itself.
//
// A proxy can set ForwardOptions.Extended, which allows the attempt to outlive the deadline
// while it is queued behind a bulk job (a very large script or transaction). A context's deadline
// cannot be extended, so attemptContext then converts the deadline to ticks of the sweeper, the
// goroutine that enforces timeouts, and returns the extended context.
func (c *Client) attemptContext(ctx context.Context, cl *Call) context.Context {
	if cl.forwarding.Extended == nil {
		return ctx
	}
	s := &c.sweeper
	deadline, _ := ctx.Deadline()
	cl.mayExpire = true
	ticks := max(time.Until(deadline), 0) / s.tick
	cl.expires = s.now.Load() + uint32(min(ticks+1, maxTicks))
	cl.detached.extraTicks = int(cl.forwarding.Extra / s.tick)
	return cl.forwarding.Extended
}

// rawCall returns a call that sends the already encoded req to the given partition.
func (c *Client) rawCall(partition int, req *wire.Request) *Call {
	cl := c.Begin(req.Op, "")
	cl.Raw = true
	cl.Value = req.Body
	cl.Partition = partition
	cl.Req = *req
	cl.Req.Body = nil
	cl.Req.Flags &^= wire.FlagEpoch
	return cl
}

// detached holds the additional state of a call made by Send, whose outcome is delivered to a
// receiver instead of a waiting goroutine.
type detached struct {
	client  *Client
	to      Receiver
	reply   *wire.Response
	lane    uint32
	inOrder bool // do not send it as a large frame, which later requests can overtake
	// extraTicks is the number of additional sweeper ticks for which the call may wait, as long as
	// the node remains responsive. behindBulkJob is set once the call has been granted extra time
	// because the node reported a bulk job. See sweeper.allowForBulkJob.
	extraTicks    int
	behindBulkJob bool
}

// MaxOrderedBytes is the maximum body size, in bytes, for which Send preserves the order
// of requests.
const MaxOrderedBytes = 1 << 20

// A Receiver is notified of the outcome of Send.
type Receiver interface {
	// Receive is called exactly once, from any goroutine, and must not block. err has the same
	// meaning as for Forward. retriable reports whether another attempt could have a different
	// outcome.
	Receive(err error, retriable bool)
}

// Send is an asynchronous variant of Forward that makes a single attempt and reports the outcome by
// calling to.Receive, possibly before Send returns. The caller must not access req or reply until
// then. The reply body is appended to reply.Body[:0]. The attempt is limited by Options.Timeout,
// and the deadline in req is sent unchanged.
//
// The lane is an arbitrary number that selects one of the connections to a node. Requests with the
// same lane reach a node in the order in which they were passed to Send, as long as no connection
// fails.
func (c *Client) Send(partition int, lane uint32, req *wire.Request, reply *wire.Response, to Receiver) {
	cl := c.rawCall(partition, req)
	cl.Dst = reply.Body[:0]
	cl.detached = detached{
		client: c, to: to, reply: reply, lane: lane, inOrder: len(req.Body) <= MaxOrderedBytes,
	}
	c.sweeper.setTimeout(cl, false)
	if c.launch(context.Background(), cl) == nil {
		c.deliver(cl)
	}
}

// deliver passes the outcome of a call made by Send to its receiver, and releases the call.
func (c *Client) deliver(cl *Call) {
	to := cl.detached.to
	var err error
	retriable := c.MayTryAgain(cl)
	if cl.Try.Outcome == retry.Replied {
		cl.copyReply(cl.detached.reply)
	} else {
		err = c.failure(cl, nil)
	}
	c.Release(cl)
	to.Receive(err, retriable)
}

// copyReply stores the node's reply in *reply.
func (cl *Call) copyReply(reply *wire.Response) {
	*reply = wire.Response{}
	if cl.hasReplyFields {
		*reply = cl.Reply
	} else if cl.Version != 0 {
		reply.Flags = wire.ReplyVersion
	}
	// These fields are addressed to this client and must not be forwarded to the proxy's clients.
	reply.Flags &^= wire.ReplyLeader | wire.ReplyEpoch | wire.ReplyPartitions
	reply.Leader = nil
	reply.Epoch = 0
	reply.Status = cl.Try.Status
	reply.Version = cl.Version
	reply.Body = cl.Dst
	// Statuses from InvalidArgument upward are errors, whose body is the error message.
	if cl.Try.Status >= wire.InvalidArgument {
		reply.Body = []byte(cl.text)
	}
}

// ForwardToAll sends the operation and body of req to every node that is not known to be down. It
// returns the bodies of the successful replies that arrive before the context's deadline, or within
// one second if the context has no deadline. It returns an error only if no node replies
// successfully.
func (c *Client) ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, publishTimeout)
		defer cancel()
	}
	calls := c.CallsToAll(ctx, req.Op, req.OpFlags, req.Body)
	errs := c.DoAll(ctx, calls)
	for i, cl := range calls {
		if errs[i] == nil {
			replies = append(replies, bytes.Clone(cl.Dst))
		}
		c.Release(cl)
	}
	if len(replies) == 0 {
		return nil, cmp.Or(errors.Join(errs...), error(ErrUnavailable))
	}
	return replies, nil
}

// ForwardTo sends req to the node with the given ID and returns the reply body. In a cluster, it
// makes only one attempt.
func (c *Client) ForwardTo(ctx context.Context, nodeID string, req *wire.Request) ([]byte, error) {
	cl := c.rawCall(AnyPartition, req)
	defer c.Release(cl)
	if c.routes.Load() != nil { // a standalone server needs no target
		cl.Target = c.NodeNamed(nodeID)
		if cl.Target == nil {
			return nil, ErrUnavailable
		}
		cl.SingleAttempt = true
		awaitConnections(ctx, []*Node{cl.Target})
	}
	err := c.Do(ctx, cl)
	return cl.Dst, err
}

// An Offer holds the capabilities that a server announced in its handshake. A proxy can announce
// the same capabilities to its own clients.
type Offer struct {
	Limits   wire.Limits
	Sessions bool   // whether the server supports sessions
	ClockMs  uint64 // server's current time in Unix milliseconds, or 0 if unknown
}

// Offer returns the capabilities announced by one of the connected nodes. It returns false if the
// client is not currently connected to any node.
func (c *Client) Offer() (Offer, bool) {
	for _, n := range *c.all.Load() {
		if cn := n.link(0).conn.Load(); cn != nil {
			return Offer{Limits: cn.limits, Sessions: cn.sessions, ClockMs: cn.clock.Read(time.Now())}, true
		}
	}
	return Offer{}, false
}
