package nodeclient

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A publisher preserves the order of the messages published through one node.
//
// A message that the client has given up on may still be in transit, and a later message could
// overtake it on another connection. To prevent reordering, each message carries a generation
// number, which is incremented whenever a message receives no reply. The node discards messages
// from earlier generations.
type publisher struct {
	id         uint64 // random
	generation atomic.Uint64
}

// setHeader fills in the publisher ID and generation of a PUBLISH request.
func (p *publisher) setHeader(req *wire.Request) {
	req.Flags |= wire.FlagPublisher
	req.Publisher.ID = p.id
	req.Publisher.Generation = p.generation.Load()
}

// RecordLostMessage starts a new generation if cl is a PUBLISH that received no reply.
func (cl *Call) RecordLostMessage() {
	if cl.Try.Outcome.Unanswered() {
		used := cl.Req.Publisher.Generation
		cl.Via.link.node.publisher.generation.CompareAndSwap(used, used+1)
	}
}
