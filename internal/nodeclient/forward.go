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
	if req.Op == wire.OpScan && c.SearchPartition(ctx, partition) && ctx.Err() == nil {
		// The cursor is past the last partition, so the scan is complete.
		*reply = wire.Response{Status: wire.OK, Body: wire.BeginScanPage(nil)}
		wire.FinishScanPage(reply.Body, 0, 0, 0)
		return nil
	}
	cl := c.rawCall(partition, req)
	defer c.Release(cl)
	cl.reserver, _ = ctx.Value(reserverKey{}).(Reserver)
	cl.LongPoll = IsLongPoll(req)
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
	if cl.Try.Status == wire.NotLeader {
		cl.text += c.unreachableLeader(cl)
	}
	cl.copyReply(reply)
	return nil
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
	reply.Result = cl.result
	reply.Version = cl.Version
	reply.Body = cl.Dst
	// Statuses from InvalidArgument upward are errors, whose body is the error message.
	if cl.Try.Status >= wire.InvalidArgument {
		reply.Body = []byte(cl.text)
	}
}

// ForwardToAll sends the operation, body and acknowledgment of req to every node that is not known to
// be down. It returns the bodies of the successful replies that arrive before the context's deadline,
// or within one second if the context has no deadline. It returns an error only if no node replies
// successfully.
func (c *Client) ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, publishTimeout)
		defer cancel()
	}
	calls := c.CallsToAll(ctx, req.Op, req.OpFlags, req.Body)
	if req.Flags&wire.FlagSession != 0 {
		for _, cl := range calls {
			cl.setAcknowledgment(req.Session, req.Acknowledged)
		}
	}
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
	Features wire.Features
	ClockMs  uint64 // server's current time in Unix milliseconds, or 0 if unknown
}

// Offer returns the capabilities announced by one of the connected nodes. It returns false if the
// client is not currently connected to any node.
func (c *Client) Offer() (Offer, bool) {
	for _, n := range *c.all.Load() {
		if cn := n.link(0).conn.Load(); cn != nil {
			return Offer{Limits: cn.limits, Features: cn.features, ClockMs: cn.clock.Read(time.Now())}, true
		}
	}
	return Offer{}, false
}
