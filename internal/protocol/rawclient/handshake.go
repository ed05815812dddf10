package rawclient

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Handshake is a hook, such as an authentication exchange, that runs on each new connection that
// a client opens. It runs after the protocol's initial hello message and before any other request.
// Its argument is a function that sends a request and returns the body of the reply, or a
// *wire.Error if the server rejects the request. If the Handshake returns an error, the client
// closes the connection and redials later.
type Handshake func(ask func(*wire.Request) ([]byte, error)) error

type handshakeKey struct{}

// WithHandshake returns a context that makes client.Open create a client that uses h. The hook
// travels in a context because its type is internal and cannot appear in the public client's
// options. For example, a router (a proxy in front of the cluster) uses it to fetch a node's users
// on every new connection, so that it never forwards requests under outdated permissions.
func WithHandshake(ctx context.Context, h Handshake) context.Context {
	return context.WithValue(ctx, handshakeKey{}, h)
}

// HandshakeOf returns the Handshake stored in ctx by WithHandshake, or nil if there is none.
func HandshakeOf(ctx context.Context) Handshake {
	h, _ := ctx.Value(handshakeKey{}).(Handshake)
	return h
}
