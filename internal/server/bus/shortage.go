package bus

import (
	"bytes"
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ServeAtOnce is like Serve, for a node that has no memory to hold the request. It never waits and
// does not retain body. It returns false if the request is a pull, carries a huge message, or has a
// record that cannot be delivered yet. The caller should then reject the request, so that the sender
// pauses before it tries again.
//
// A node must not reject every push while its buffers are full. They are often full of requests and
// queued messages that are waiting for those very pushes, so the shortage would last until the node
// had fallen too far behind, and its subscribers were disconnected.
func (b *Bus) ServeAtOnce(body []byte) (reply []byte, served bool) {
	var in, out wire.Exchange
	if len(body) > 2*pushBytes || in.Decode(body) != nil || in.Flags&wire.ExchangePull != 0 {
		return nil, false
	}
	expired, cancel := context.WithCancel(context.Background())
	cancel()
	reply, _, err := b.Serve(expired, bytes.Clone(body))
	return reply, err == nil && out.Decode(reply) == nil && len(out.Receivers) == len(in.Records)
}
