package rawclient

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// API is the module-internal interface of a client.Client. Proxies use it to forward their own
// clients' requests as raw frames of VegaDB's binary protocol, reusing the client's routing,
// connections and retries. Its parameters have internal types, so the public client cannot export
// these methods. Instead, it embeds a Handle, and callers obtain the API with Of:
//
//	err := rawclient.Of(db).Forward(ctx, partition, &request, &reply)
//
// A partition is one shard of the keyspace, identified by its number. An API is safe for concurrent
// use. The methods are documented in detail in forward.go and publish.go in package client.
type API interface {
	// Forward sends a request to the node that serves a partition, retrying until a node responds.
	Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error
	// ForwardAgain is like Forward, for a write that an earlier attempt may already have executed.
	ForwardAgain(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error
	// Send makes a single attempt without waiting for the reply. The outcome is delivered to the
	// Receiver. Requests with the same lane number reach a node in the order in which they were
	// sent, unless a connection fails.
	Send(partition int, lane uint32, req *wire.Request, reply *wire.Response, to Receiver)
	// ForwardToAll sends a request to every node. On success, it returns at least one reply.
	ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error)
	// ForwardTo sends a request to the node with the given ID.
	ForwardTo(ctx context.Context, nodeID string, req *wire.Request) ([]byte, error)
	// BulkWait returns how much longer than usual a request may take because a node is running a
	// bulk job, that is, a very large command. It is the value of request.Engine.BulkWait that a
	// node reported in the last few seconds, or 0 if there was none.
	BulkWait() time.Duration
}

// A Receiver is notified of the outcome of Send.
type Receiver interface {
	// Receive is called exactly once, from any goroutine, and must not block. err has the same
	// meaning as for Forward. retriable reports whether another attempt could have a different
	// outcome.
	Receive(err error, retriable bool)
}

// Handle is embedded in a type to make that type implement Holder.
type Handle struct{ api API }

// NewHandle returns a Handle for which Of returns api.
func NewHandle(api API) Handle { return Handle{api} }

func (h Handle) raw() API { return h.api }

// Holder is implemented by *client.Client, and by test doubles that embed a Handle.
type Holder interface{ raw() API }

// Of returns a client's internal API.
func Of(h Holder) API { return h.raw() }

// An Extension lets an attempt made by Forward run past the context's deadline while it is queued
// behind a bulk job (see API.BulkWait), as attempts made by Send do. Extra is the additional time
// allowed. No new attempt starts after the deadline.
type Extension struct {
	Context context.Context // cancels an extended attempt
	Extra   time.Duration
}

type extensionKey struct{}

// WithExtension returns a context that makes Forward apply e. The context passed to Forward must
// also have a deadline.
func WithExtension(ctx context.Context, e Extension) context.Context {
	return context.WithValue(ctx, extensionKey{}, e)
}

// ExtensionOf returns the Extension stored in ctx by WithExtension, if any.
func ExtensionOf(ctx context.Context) (e Extension, ok bool) {
	e, ok = ctx.Value(extensionKey{}).(Extension)
	return e, ok
}

type backpressureKey struct{}

// WithBackpressure returns a context that makes Forward call wait before retrying a write whose
// reply was too large for the partition's reply budget, the memory in which a partition stores
// replies in case they are needed for a retry. wait should block while the caller has no memory for
// a large reply, and return false to prevent further attempts.
func WithBackpressure(ctx context.Context, wait func(context.Context) bool) context.Context {
	return context.WithValue(ctx, backpressureKey{}, wait)
}

// AwaitCaller calls the function stored in ctx by WithBackpressure and returns its result. It
// returns true if there is no such function.
func AwaitCaller(ctx context.Context) (mayRetry bool) {
	wait, ok := ctx.Value(backpressureKey{}).(func(context.Context) bool)
	return !ok || wait(ctx)
}
