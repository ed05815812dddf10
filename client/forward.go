package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// AnyPartition is the partition of a request that any node can execute, and of a COMMAND without
// declared keys. Only the proxies of this module need it.
const AnyPartition = -1

// rawClient implements rawclient.API. Its methods use internal types, so Client must not have them.
type rawClient struct{ *Client }

// rawHandle lets Client embed a rawclient.Handle without an exported field.
type rawHandle = rawclient.Handle

// Forward sends one request of the native protocol to the node that serves a partition, and returns the
// reply.
//
// The client sets the id, deadline and epoch in the header; the deadline is that of ctx, unless req
// has wire.FlagTimeLimit. It sends everything else unchanged, including the session and sequence number. The
// caller must not change req before Forward returns. Forward changes only one thing in it: it adds
// wire.CommandAcross if a node has asked for the coordinator.
//
// If a node answered, Forward stores the answer in reply, with a copy of the body, even if the node refused
// the request. Ignore the id in reply. If no node answered, Forward returns an *Error. ErrUnknownOutcome
// means that req may have been executed.
func (c rawClient) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	if req.Op == wire.OpScan && c.searchPartition(ctx, partition) && ctx.Err() == nil {
		// the cursor is past the last partition
		*reply = wire.Response{Status: wire.OK, Body: wire.BeginScanPage(nil)}
		wire.FinishScanPage(reply.Body, 0, 0, 0)
		return nil
	}
	return c.forward(ctx, c.rawCall(partition, req), req, reply)
}

// ForwardAgain is Forward for a write with a session that an earlier attempt may have executed.
func (c rawClient) ForwardAgain(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	cl := c.rawCall(partition, req)
	cl.try.MayHaveExecuted = true
	cl.markRetry()
	return c.forward(ctx, cl, req, reply)
}

func (c *Client) forward(ctx context.Context, cl *call, req *wire.Request, reply *wire.Response) error {
	defer c.release(cl)
	if req.Flags&wire.FlagTimeLimit == 0 {
		cl.req.Flags &^= wire.FlagDeadline
	}
	err := c.do(ctx, cl)
	if cl.across() {
		req.OpFlags |= wire.CommandAcross
	}
	if cl.try.Outcome != retry.Replied || cl.outcomeUnknown() {
		return err
	}
	cl.copyReply(reply)
	return nil
}

// attemptContext returns the context for one attempt of a call. With rawclient.Extension, the sweeper takes over
// the deadline.
func (c *Client) attemptContext(ctx context.Context, cl *call) context.Context {
	if !cl.raw {
		return ctx
	}
	extension, ok := rawclient.ExtensionOf(ctx)
	if !ok {
		return ctx
	}
	s := &c.sweeper
	deadline, _ := ctx.Deadline()
	cl.mayExpire = true
	ticks := max(time.Until(deadline), 0) / s.tick
	cl.expires = s.now.Load() + uint32(min(ticks+1, maxTicks))
	cl.detached.extraTicks = int(extension.Extra / s.tick)
	return extension.Context
}

func (c *Client) rawCall(partition int, req *wire.Request) *call {
	cl := c.begin(req.Op, "")
	cl.raw = true
	cl.value = req.Body
	cl.partition = partition
	cl.req = *req
	cl.req.Body = nil
	cl.req.Flags &^= wire.FlagEpoch
	return cl
}

// detached is the part of a call of Send.
type detached struct {
	client  *Client
	to      rawclient.Receiver
	reply   *wire.Response
	lane    uint32
	inOrder bool // later requests must not overtake it, as they do with a large frame
	// extraTicks is how much longer the call may wait for a node that is alive: see sweeper.allowForBulkJob.
	extraTicks    int
	behindBulkJob bool
}

// MaxOrderedBytes is the size of a body up to which the proxies of this module keep the order of requests.
const MaxOrderedBytes = 1 << 20

// Send is one attempt of Forward that does not wait for the reply. Options.Timeout limits it, and it
// does not change the deadline in req. The reply's body is appended to reply.Body[:0]. The caller must
// leave req and reply alone until Receive is called, which may be before Send returns.
//
// Requests with the same lane reach a node in the order of the calls, as long as no connection fails.
func (c rawClient) Send(partition int, lane uint32, req *wire.Request, reply *wire.Response, to rawclient.Receiver) {
	cl := c.rawCall(partition, req)
	cl.dst = reply.Body[:0]
	cl.detached = detached{
		client: c.Client, to: to, reply: reply, lane: lane, inOrder: len(req.Body) <= MaxOrderedBytes,
	}
	c.sweeper.setTimeout(cl, false)
	if c.launch(context.Background(), cl) == nil {
		c.deliver(cl)
	}
}

// deliver ends a call of Send.
func (c *Client) deliver(cl *call) {
	to := cl.detached.to
	var err error
	retriable := c.mayTryAgain(cl)
	if cl.try.Outcome == retry.Replied {
		cl.copyReply(cl.detached.reply)
	} else {
		err = c.failure(cl, nil)
	}
	c.release(cl)
	to.Receive(err, retriable)
}

// copyReply stores the answer of a node in reply.
func (cl *call) copyReply(reply *wire.Response) {
	*reply = wire.Response{}
	if cl.hasReplyFields {
		*reply = cl.reply
	} else if cl.version != 0 {
		reply.Flags = wire.ReplyVersion
	}
	// These fields are meant for this client, not for the proxy's clients.
	reply.Flags &^= wire.ReplyLeader | wire.ReplyEpoch | wire.ReplyPartitions
	reply.Leader = nil
	reply.Epoch = 0
	reply.Status = cl.try.Status
	reply.Version = cl.version
	reply.Body = cl.dst
	if cl.try.Status >= wire.InvalidArgument {
		reply.Body = []byte(cl.text)
	}
}

// ForwardToAll sends the operation and the body of req to every node that is not known to be down.
// It returns the body of each successful reply that arrives before the deadline of ctx (without one:
// within a second), or an error if there is none.
func (c rawClient) ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, publishTimeout)
		defer cancel()
	}
	calls := c.callsToAll(ctx, req.Op, req.OpFlags, req.Body)
	errs := c.doAll(ctx, calls)
	for i, cl := range calls {
		if errs[i] == nil {
			replies = append(replies, bytes.Clone(cl.dst))
		}
		c.release(cl)
	}
	if len(replies) == 0 {
		return nil, cmp.Or(errors.Join(errs...), error(ErrUnavailable))
	}
	return replies, nil
}

// ForwardTo sends a request to the node with an ID, and returns the body of its reply. It makes one attempt.
func (c rawClient) ForwardTo(ctx context.Context, nodeID string, req *wire.Request) ([]byte, error) {
	cl := c.rawCall(AnyPartition, req)
	defer c.release(cl)
	if c.routes.Load() != nil { // otherwise there is only one server
		cl.target = c.nodeNamed(nodeID)
		if cl.target == nil {
			return nil, ErrUnavailable
		}
		cl.singleAttempt = true
		awaitConnections(ctx, []*node{cl.target})
	}
	err := c.do(ctx, cl)
	return cl.dst, err
}

// Offer contains the values that a server has announced in its handshake. A proxy can announce the
// same to its own clients.
type Offer struct {
	Limits   Limits
	Sessions bool   // the server supports sessions
	ClockMs  uint64 // the server's clock now, unix ms; 0: unknown
}

// Limits are the largest requests that a server accepts.
type Limits struct {
	MaxFrame    uint32 // bytes of a request or a reply
	MaxKey      uint32 // bytes
	MaxValue    uint32 // bytes
	MaxBatch    uint32 // items of one batch
	MaxScan     uint32 // entries of one page of a scan
	MaxInFlight uint32 // unanswered requests on one connection
}

// Offer returns the announcement of a connected node. It returns false if there is none.
func (c *Client) Offer() (Offer, bool) {
	for _, n := range *c.all.Load() {
		if cn := n.link(0).conn.Load(); cn != nil {
			return Offer{Limits: Limits(cn.limits), Sessions: cn.sessions, ClockMs: cn.clock.Read(time.Now())}, true
		}
	}
	return Offer{}, false
}
