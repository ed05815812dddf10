package proxy

import (
	"context"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// call is a pipeline.Call together with the state of the action that is being performed for it. It
// is owned by the connection's goroutine, except that the engine, a connection to a node or a worker
// owns the action's state until it posts the call.
type call struct {
	pipeline.Call
	conn     *ConnBackend
	action   pipeline.ActionKind // the latest action
	isNative bool                // the client speaks the native protocol
	// work executes the delegated call of a native client. It sets reply, or returns an error.
	work func(ctx context.Context, f *call) error

	req  wire.Request
	body []byte // memory for req.Body if that is not the call's own encoding
	attemptResult
	local localAttempt
	// whole is set if the call is one part of a divided call, and parts if it is the whole (divide.go).
	whole *call
	parts *parts
}

// attemptResult is how an attempt ended, before it is translated into a forward.Result.
type attemptResult struct {
	reply   wire.Response
	err     error         // set if there is no reply
	outcome retry.Outcome // why there is no reply, if the attempt went to another node
	runs    request.Runs  // statistics of a local attempt, for the slow log
	charged int           // bytes of the reply that are charged against buffer-limit
	dropped int           // size of the reply if it was discarded for lack of memory
}

const (
	// callBytes is the estimated memory that a call uses in addition to its commands.
	callBytes = 2 << 10
	// workerBytes is the estimated stack size of a worker.
	workerBytes = 8 << 10
)

var callPool = sync.Pool{New: func() any {
	f := new(call)
	f.Owner = f
	return f
}}

func (c *ConnBackend) newCall() *call {
	f := callPool.Get().(*call)
	f.conn = c
	f.Caller.Address = c.address
	return f
}

// recycle returns a finished call to the pool.
func (f *call) recycle() {
	const keepBytes = 8 << 10
	f.dropReply()
	f.Reset()
	f.conn = nil
	f.isNative = false
	f.work = nil
	f.req = wire.Request{}
	f.body = buffers.Reset(f.body, keepBytes)
	f.local = localAttempt{}
	f.whole = nil
	callPool.Put(f)
}

// perform starts the call's action.
func (f *call) perform() {
	c := f.conn
	switch f.action {
	case pipeline.Deliver:
		f.deliver()
		return
	case pipeline.Discard:
		c.cluster.stats.countForwarded(f.Result.Status)
		f.recycle()
		return
	}
	dropped := f.dropped
	f.dropReply()
	switch f.action {
	case pipeline.AwaitTurn:
		f.awaitTurn()
		return
	case pipeline.Prepare:
		c.cluster.Start(f)
		return
	case pipeline.AwaitMemory:
		f.dropped = dropped
		f.awaitMemory()
		return
	}
	// Reserve the memory in advance, or the reply could be fetched and discarded over and over.
	if dropped > 0 {
		c.client.ChargeOutput(&f.charged, dropped)
	}
	f.Result = forward.Result{}
	switch {
	case f.action == pipeline.Run:
		c.cluster.Start(f)
	case f.action == pipeline.Execute:
		f.executeLocally()
	case f.ForWatch && f.SpansPartitions:
		f.divide()
	default:
		f.send()
	}
}

// report tells the pipeline that the call's action has ended. It runs on the connection's goroutine
// after the call has been posted.
func (f *call) report() {
	c := f.conn
	switch f.action {
	case pipeline.Deliver:
		f.deliver()
		return
	case pipeline.Prepare, pipeline.AwaitMemory:
		c.pipeline.Resume(c.now, &f.Call)
		return
	case pipeline.Execute:
		if !f.resumeLocally() {
			return
		}
	}
	f.setResult()
	if f.whole != nil {
		f.whole.joinPart()
		return
	}
	c.pipeline.Receive(c.now, &f.Call)
}

// setResult translates the outcome of an attempt into f.Result.
func (f *call) setResult() {
	r := &f.Result
	if f.err != nil {
		*r = forward.Failure(StatusOf(f.err))
		r.DroppedBytes = f.dropped
		if f.outcome != retry.Untried {
			r.Outcome = f.outcome
		}
		if f.outcome.Unanswered() {
			r.Effect = wire.MaybeExecuted
		}
		return
	}
	r.Set(&f.reply)
	// A fresh session is rejected only if this server is wrong about the cluster's clock.
	if r.Status == wire.SessionExpired && f.Retry.Number > 0 {
		f.conn.cluster.connected().RereadClocks()
	}
}

// ReserveReply implements nodeclient.Reserver. It charges a large reply against buffer-limit until it
// is passed to the connection. If there is not enough memory, the reply to a read is discarded and the
// read is retried later. The reply to a write is always kept.
func (f *call) ReserveReply(size int) bool {
	client := f.conn.client
	isLargeRead := size > request.PromptReplyBytes && f.IsRepeatableRead()
	isCharged := f.charged >= size // already charged by the local engine or by perform
	if isLargeRead && !isCharged && client.ReplyMustWait(size) {
		f.dropped = size
		return false
	}
	if size > request.SmallReplyBytes || f.charged > 0 {
		client.ChargeOutput(&f.charged, size)
	}
	return true
}

// chargeReply accounts for the reply to an attempt that has ended. It turns a reply that was discarded,
// whether now or while it was arriving, into a failure.
func (f *call) chargeReply() {
	if f.dropped == 0 && f.ReserveReply(len(f.reply.Body)) {
		return
	}
	dropped := f.dropped
	f.dropReply()
	f.err = request.ErrBuffersShort
	f.dropped = dropped
}

// dropReply discards the outcome of the last attempt and releases its memory charge.
func (f *call) dropReply() {
	if f.charged > 0 {
		f.conn.client.ChargeOutput(&f.charged, 0)
	}
	f.attemptResult = attemptResult{}
}

// awaitTurn resumes the call once all earlier replies are in the output buffer and the client can
// accept more.
func (f *call) awaitTurn() {
	c := f.conn
	f.Result = forward.Result{} // free the reply that was too large
	// From here on, the connection is waiting for its client rather than for the cluster. Release its
	// slots, so that a few clients that do not read cannot exhaust max-requests.
	//
	// Requests that are admitted later acquire slots as usual. Admission stops when the waiting request
	// reaches the front of the reply queue, so they number at most one window. If the client never
	// reads, write-timeout ends their wait, or a shortage of buffer memory if it is a subscriber.
	c.holdSlots(0)
	c.client.AwaitTurn(f.Members[0].Reply, func() {
		c.readClocks()
		c.pipeline.Resume(c.now, &f.Call)
		c.act(false)
	})
}
