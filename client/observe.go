package client

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Observer sees each request of a Client, for tracing and metrics: see Options.Observer.
// examples/opentelemetry has one for OpenTelemetry.
type Observer interface {
	// Begin is called before a request is sent. ctx is that of the call, so it has the caller's
	// span. operation is a name such as "GET", "HSET" or "TRANSACT". key is empty if there is none
	// or if there are several. The client calls end once, with the outcome, after all retries; end
	// may be nil.
	//
	// A batch in a cluster is one request for each partition. Begin and end are called on the
	// goroutine of the call, so they should be fast.
	Begin(ctx context.Context, operation, key string) (end func(Outcome))
}

// Outcome is the result of a request.
type Outcome struct {
	Node string // address of the node that has answered or was asked last
	Err  error  // nil or an *Error; ErrNotFound and unmet conditions too
	// Session and Sequence identify a write in all its attempts, and in the cluster's log: see
	// "Sessions" in docs/protocol.md. Sequence is 0 for reads, and for writes without a session.
	Session  [16]byte
	Sequence uint64
}

// observe reports the start of a request to the observer, and returns the function to call at its end.
func (c *Client) observe(ctx context.Context, cl *call) (end func(err error)) {
	onEnd := c.opts.Observer.Begin(ctx, cl.opName(), c.shown(cl.errorKey()))
	return func(err error) {
		if onEnd == nil {
			return
		}
		if err == nil && cl.req.Op == wire.OpCommand && len(cl.dst) > 0 && cl.dst[0] == '-' { // the command's own error
			r := reply{rest: cl.dst}
			r.next()
			err = c.annotate(cl, r.err)
		}
		o := Outcome{Node: cl.node, Err: err}
		if cl.req.Flags&wire.FlagSession != 0 {
			o.Session = cl.req.Session
			o.Sequence = cl.req.Sequence
		}
		onEnd(o)
	}
}
