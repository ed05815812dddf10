package exchange

import (
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file combines the requests for several partitions that one node leads into a single frame,
// called a bundle, and does the same for their replies. The cost of a step that involves many
// partitions then depends on the number of nodes rather than on the number of partitions.

const (
	// maxBundleBytes limits the bodies in a bundle. Larger ones are not worth copying, and are sent
	// in frames of their own.
	maxBundleBytes = 1 << 20
	// maxReplyDelay is how long a reply waits for the other replies to its bundle. The caller needs
	// all of them, so the wait normally costs nothing. It is limited so that a partition that does
	// not respond cannot make the other partitions on its node look unresponsive too.
	maxReplyDelay = 5 * time.Millisecond
)

// A Bundle is shared by the requests that arrived together, so that a Handler can execute them
// together.
type Bundle struct {
	// Work is initially nil. If the Handler sets it, the Exchange calls its Start method after it
	// has passed the last request to the Handler. Start must not block.
	Work interface{ Start() }
}

// handle passes requests that arrived together to the Handler. replies[i] receives the reply to
// requests[i].
func (x *Exchange) handle(from ring.NodeID, requests []Request, replies []ReplyFunc) {
	bundle := new(Bundle)
	for i, r := range requests {
		r.From = from
		r.Bundle = bundle
		x.opts.Handle(r, replies[i])
	}
	if bundle.Work != nil {
		bundle.Work.Start()
	}
}

// A message is an encoded request or reply, whose frame is head followed by body.
type message struct{ head, body []byte }

// transmit sends messages to another node, in a single frame if possible.
func (x *Exchange) transmit(to ring.NodeID, messages []message) {
	size := 0
	for _, m := range messages {
		size += len(m.body)
	}
	if len(messages) < 2 || size > maxBundleBytes {
		for _, m := range messages {
			x.opts.Send(to, m.head, m.body)
		}
		return
	}
	var out Writer
	for _, m := range messages {
		out.Int(len(m.head) + len(m.body))
		out = append(out, m.head...)
		out = append(out, m.body...)
	}
	x.opts.Send(to, []byte{frameBundle}, out)
}

// A replyCollector gathers the replies to the requests of one frame. It is safe for concurrent use.
type replyCollector struct {
	x  *Exchange
	to ring.NodeID

	mu      sync.Mutex
	missing int         // number of requests without a reply; guarded by mu
	replies []message   // not sent yet; guarded by mu
	timer   *time.Timer // nil if replies is empty; guarded by mu
}

// replyTo returns the ReplyFunc for the request with the given call number.
func (c *replyCollector) replyTo(number uint64) ReplyFunc {
	return func(body []byte, err *wire.Error) {
		status := wire.OK
		if err != nil {
			status = err.Status
			body = []byte(err.Text)
		}
		observeSend(c.to, Frame{Call: number, IsReply: true, Request: Request{Body: body}})
		c.add(message{varint.Append([]byte{frameReply}, number, uint64(status)), body})
	}
}

// add sends a reply along with the last reply, or after maxReplyDelay at the latest.
func (c *replyCollector) add(reply message) {
	c.mu.Lock()
	c.replies = append(c.replies, reply)
	c.missing--
	complete := c.missing <= 0
	if !complete && c.timer == nil {
		c.timer = time.AfterFunc(maxReplyDelay, c.flush)
	}
	c.mu.Unlock()
	if complete {
		c.flush()
	}
}

func (c *replyCollector) flush() {
	c.mu.Lock()
	replies := c.replies
	c.replies = nil
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	c.mu.Unlock()
	c.x.transmit(c.to, replies)
}
