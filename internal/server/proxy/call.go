package proxy

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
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
	// expiresAt is a native client's deadline, if it has one.
	expiresAt time.Time
	// whole is set if the call is one part of a divided call, and parts if it is the whole (divide.go).
	whole     *call
	parts     *parts
	partLease budget.Lease // a part has no Reply whose lease it could use
}

// attemptResult is how an attempt ended, before it is translated into a forward.Result.
type attemptResult struct {
	reply   wire.Response
	err     error         // set if there is no reply
	outcome retry.Outcome // why there is no reply, if the attempt went to another node
	runs    request.Runs  // statistics of a local attempt, for the slow log
	needed  int           // size of the reply if it was discarded for lack of memory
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
	f.attemptResult = attemptResult{}
	f.expiresAt = time.Time{}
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
		f.dropReply()
		f.recycle()
		return
	}
	f.dropReply()
	switch f.action {
	case pipeline.AwaitTurn:
		f.awaitTurn()
		return
	case pipeline.Prepare:
		c.cluster.Start(f)
		return
	case pipeline.AwaitMemory:
		f.awaitMemory()
		return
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
	case pipeline.Prepare:
		c.pipeline.Resume(c.now, &f.Call)
		return
	case pipeline.AwaitMemory:
		f.endWait()
		return
	case pipeline.Execute:
		if !f.resumeLocally() {
			return
		}
	}
	f.setResult()
	if f.whole != nil {
		f.partLease.Close()
		f.whole.joinPart()
		return
	}
	if f.Result.IsFailure() {
		f.releaseMemory()
	}
	c.pipeline.Receive(c.now, &f.Call)
}

// setResult translates the outcome of an attempt into f.Result.
func (f *call) setResult() {
	r := &f.Result
	if short, isShort := f.err.(budget.Short); isShort {
		f.needed = short.Need
	}
	if f.needed > 0 {
		*r = forward.Shortage(f.needed)
		return
	}
	if f.err != nil {
		*r = forward.Failure(StatusOf(f.err))
		r.Reason = request.ReasonOf(f.err)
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

// dropReply discards the outcome of the last attempt and releases its memory.
func (f *call) dropReply() {
	if lease := f.lease(); lease.Used() > 0 {
		lease.Shrink(lease.Used())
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
