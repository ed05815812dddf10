package rawclient

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// API is the internal side of a client.Client. It is safe for concurrent use. The files forward.go and
// publish.go of package client describe the methods in detail.
type API interface {
	// Forward sends a request to the node that serves a partition, and retries until a node answers.
	Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error
	// ForwardAgain is Forward for a write that an earlier attempt may have executed.
	ForwardAgain(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error
	// Send makes one attempt, and does not wait for the reply.
	Send(partition int, lane uint32, req *wire.Request, reply *wire.Response, to Receiver)
	// ForwardToAll sends a request to every node, and returns at least one reply.
	ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error)
	// ForwardTo sends a request to one node.
	ForwardTo(ctx context.Context, nodeID string, req *wire.Request) ([]byte, error)
	// ForwardMessage publishes a message for another publisher.
	ForwardMessage(
		ctx context.Context, from wire.Publisher, sharded bool, channel string, message []byte,
	) (receivers int64, err error)
	// BulkWait returns the request.Engine.BulkWait that a node has reported in the last few seconds, or 0.
	BulkWait() time.Duration
}

// Receiver takes the outcome of Send.
type Receiver interface {
	// Receive is called once, on any goroutine, and must not block. err is as in Forward. retriable
	// reports whether another attempt may get another answer.
	Receive(err error, retriable bool)
}

// Handle makes the type that embeds it a Holder.
type Handle struct{ api API }

// NewHandle returns the Handle for which Of returns api.
func NewHandle(api API) Handle { return Handle{api} }

func (h Handle) raw() API { return h.api }

// Holder is a *client.Client, or a test double that embeds a Handle.
type Holder interface{ raw() API }

// Of returns the internal side of a client.
func Of(h Holder) API { return h.raw() }

// Extension lets the attempts of Forward outlast the context's deadline behind a bulk job, as those of Send do. No
// attempt starts after that deadline.
type Extension struct {
	Context context.Context // cancels such an attempt
	Extra   time.Duration
}

type extensionKey struct{}

// WithExtension returns a context for Forward, which also needs a deadline.
func WithExtension(ctx context.Context, e Extension) context.Context {
	return context.WithValue(ctx, extensionKey{}, e)
}

// ExtensionOf returns the argument of WithExtension.
func ExtensionOf(ctx context.Context) (e Extension, ok bool) {
	e, ok = ctx.Value(extensionKey{}).(Extension)
	return e, ok
}

type backpressureKey struct{}

// WithBackpressure returns a context with which Forward calls wait before it retries a write whose
// reply was too large for the partition's reply budget. wait blocks while the caller has no memory
// for a large reply, and returns false if there must be no further attempt.
func WithBackpressure(ctx context.Context, wait func(context.Context) bool) context.Context {
	return context.WithValue(ctx, backpressureKey{}, wait)
}

// AwaitCaller returns the result of the argument of WithBackpressure, or true if there is none.
func AwaitCaller(ctx context.Context) (mayRetry bool) {
	wait, ok := ctx.Value(backpressureKey{}).(func(context.Context) bool)
	return !ok || wait(ctx)
}
