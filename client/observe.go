package client

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// An Observer is notified of every request that a [Client] makes, which is useful for tracing and
// metrics. Install one by setting [Options.Observer]. The examples/opentelemetry directory contains
// an implementation for OpenTelemetry.
type Observer interface {
	// Begin is called before a request is sent. The context is the one passed to the call, so it
	// carries the caller's trace span. The operation is a name such as "GET", "HSET" or "TRANSACT".
	// The key is empty if the request has no key or several keys.
	//
	// If Begin returns a non-nil function, the client calls it exactly once with the final outcome,
	// after any retries.
	//
	// In a cluster, a batch is reported as one request per partition. Both Begin and end run on the
	// caller's goroutine, so they should return quickly.
	Begin(ctx context.Context, operation, key string) (end func(Outcome))
}

// Outcome describes the result of a request to an [Observer].
type Outcome struct {
	// Node is the address of the node that replied, or of the last node that the client tried.
	Node string
	// Err is nil on success, and otherwise an *Error. Expected failures, such as ErrNotFound and
	// unmet conditions, are also reported here.
	Err error
	// Session and Sequence identify a write across all of its attempts and in the cluster's log, as
	// described under "Sessions" in docs/protocol.md. Sequence is 0 for reads and for writes that
	// do not use a session.
	Session  [16]byte
	Sequence uint64
}

// observe reports the start of a request to the observer, and returns a function that the caller
// must invoke when the request has finished.
func (c *Client) observe(ctx context.Context, cl *nodeclient.Call) (end func(err error)) {
	onEnd := c.opts.Observer.Begin(ctx, cl.OpName(), cl.ErrorKey())
	return func(err error) {
		if onEnd == nil {
			return
		}
		// The request succeeded, but the command itself returned an error reply.
		if err == nil && cl.Req.Op == wire.OpCommand && len(cl.Dst) > 0 && cl.Dst[0] == '-' {
			r := reply{rest: cl.Dst}
			r.next()
			err = c.annotate(&call{Call: cl}, r.err)
		}
		o := Outcome{Node: cl.Node, Err: err}
		if cl.Req.Flags&wire.FlagSession != 0 {
			o.Session = cl.Req.Session
			o.Sequence = cl.Req.Sequence
		}
		onEnd(o)
	}
}
