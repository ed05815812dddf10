package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// AnyPartition is the partition of a request that any node can execute, and of a COMMAND without
// declared keys. Forward follows the redirects of such a COMMAND to the keys that it uses.
const AnyPartition = -1

// Forward sends one request of the native protocol to the node that serves a partition, and returns the
// reply. It is for proxies of this module, such as vega-router. Other programs use Get, Put and so on,
// because the types of Forward are internal.
//
// The client sets the id, deadline and epoch in the header; the deadline is that of ctx. It sends
// everything else unchanged, including the session and sequence number. Forward does not change req, and
// the caller must not change it before Forward returns.
//
// If a node answered, Forward stores the answer in reply, with a copy of the body, even if the node refused
// the request. Ignore the id in reply. If no node answered, Forward returns an *Error. ErrUnknownOutcome
// means that req may have been executed.
func (c *Client) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	if req.Op == wire.OpScan && c.searchPartition(ctx, partition) && ctx.Err() == nil {
		// the cursor is past the last partition
		*reply = wire.Response{Status: wire.OK, Body: wire.BeginScanPage(nil)}
		wire.FinishScanPage(reply.Body, 0, 0, 0)
		return nil
	}
	cl := c.begin(req.Op, "")
	defer c.release(cl)
	cl.raw = true
	cl.value = req.Body
	cl.partition = partition
	cl.req = *req
	cl.req.Body = nil
	cl.req.Flags &^= wire.FlagDeadline | wire.FlagEpoch
	err := c.do(ctx, cl)
	if cl.try.Outcome != retry.Replied || cl.outcomeUnknown() {
		return err
	}
	*reply = wire.Response{}
	if cl.hasReplyFields {
		*reply = cl.reply
	} else if cl.version != 0 {
		reply.Flags = wire.ReplyVersion
	}
	reply.Flags &^= wire.ReplyLeader | wire.ReplyEpoch // meant for this client, not for the proxy's clients
	reply.Leader, reply.Epoch = nil, 0
	reply.Status, reply.Version = cl.try.Status, cl.version
	reply.Body = cl.dst
	if cl.try.Status >= wire.InvalidArgument {
		reply.Body = []byte(cl.text)
	}
	return nil
}

// ForwardToAll sends the operation and the body of req to every node that is not known to be down.
// It returns the body of each successful reply that arrives within a second, or an error if there
// is none. Like Forward, it is for proxies of this module.
func (c *Client) ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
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

// Offer contains the values that a server has announced in its handshake. A proxy can announce the
// same to its own clients.
type Offer struct {
	Limits   wire.Limits
	Sessions bool   // the server supports sessions
	ClockMs  uint64 // the server's clock now, unix ms; 0: unknown
}

// Offer returns the announcement of a connected node. It returns false if there is none.
func (c *Client) Offer() (Offer, bool) {
	for _, n := range *c.all.Load() {
		for _, l := range n.links {
			cn := l.conn.Load()
			if cn == nil {
				continue
			}
			return Offer{Limits: cn.limits, Sessions: cn.sessions, ClockMs: cn.clock.Read(time.Now())}, true
		}
	}
	return Offer{}, false
}
