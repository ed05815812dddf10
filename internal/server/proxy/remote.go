package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// send makes one attempt at another node, without blocking.
func (f *call) send() {
	c := f.conn
	f.SetHeader(&f.req)
	f.encodeBody()
	f.reply.Body = f.replyBuffer()
	attempt := nodeclient.Attempt{
		Partition: f.Partition, Lane: c.clientLane, InOrder: f.Size() <= pipeline.MaxStreamedBytes,
		AtLeader: f.Retry.AtLeader, Leader: f.Retry.Leader, Rotation: uint32(f.Retry.Number),
	}
	if f.Retry.Number > 0 {
		attempt.Timeout = f.Timeout
	}
	// The time that StopRetrying allows may have passed while the call waited for memory.
	if f.Blocks && c.blocked != nil && f.Need == 0 {
		attempt.Abandon = c.blocked.ctx.Done() // see waiter.StopRetrying
	}
	c.cluster.connected().Send(attempt, &f.req, &f.reply, f)
}

// encodeBody sets the operation and body of the call's frame.
func (f *call) encodeBody() {
	f.req.Op = wire.OpForward
	f.req.Body = f.Encode()
}

// replyBuffer returns an empty buffer for the reply to an attempt. It borrows the buffer of the first
// request's own reply, so that a single reply does not have to be copied again.
func (f *call) replyBuffer() []byte {
	const maxPreallocated = 8 << 10
	if f.whole != nil {
		return nil
	}
	buffer := f.Members[0].Reply.W.Buf[:0]
	if len(f.Members) > 1 { // preallocate, because a bundle's reply grows in small steps
		expected := len(f.Members) * f.conn.pipeline.ExpectedReplyBytes()
		buffer = slices.Grow(buffer, min(expected, maxPreallocated))
	}
	return buffer
}

// Receive implements nodeclient.Receiver.
func (f *call) Receive(outcome retry.Outcome, err error) {
	f.outcome = outcome
	f.err = err
	f.chargeReply()
	f.conn.post(f)
}
