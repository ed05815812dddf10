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

// WithHandshake returns a context that makes client.Open create a client that uses h.
func WithHandshake(ctx context.Context, h Handshake) context.Context {
	return context.WithValue(ctx, handshakeKey{}, h)
}

// HandshakeOf returns the Handshake stored in ctx by WithHandshake, or nil if there is none.
func HandshakeOf(ctx context.Context) Handshake {
	h, _ := ctx.Value(handshakeKey{}).(Handshake)
	return h
}
