package rawclient

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Handshake runs on each new connection of a client, after the hello and before any other request. ask sends a
// request and returns the body of its reply; a refusal is a *wire.Error. After an error of the Handshake, the
// client closes the connection and dials again later.
type Handshake func(ask func(*wire.Request) ([]byte, error)) error

type handshakeKey struct{}

// WithHandshake returns a context with which client.Open makes a client that uses h.
func WithHandshake(ctx context.Context, h Handshake) context.Context {
	return context.WithValue(ctx, handshakeKey{}, h)
}

// HandshakeOf returns the argument of WithHandshake, or nil.
func HandshakeOf(ctx context.Context) Handshake {
	h, _ := ctx.Value(handshakeKey{}).(Handshake)
	return h
}
