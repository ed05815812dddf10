package nodeclient

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Forwarder is the part of a Client with which tools send raw frames.
type Forwarder interface {
	Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error
	ForwardToAll(ctx context.Context, req *wire.Request) (replies [][]byte, err error)
	Offer() (Offer, bool)
}

// A Handle gives this module access to the Client inside a client.Client, which embeds one. Its only
// method is unexported, so it adds nothing to the public API.
type Handle struct{ f Forwarder }

// NewHandle returns a Handle for which Of returns f.
func NewHandle(f Forwarder) Handle { return Handle{f} }

func (h Handle) forwarder() Forwarder { return h.f }

// Holder is implemented by *client.Client, and by test doubles that embed a Handle.
type Holder interface{ forwarder() Forwarder }

// Of returns the Forwarder of a public client. Its errors have the public type, *client.Error.
func Of(h Holder) Forwarder { return h.forwarder() }
