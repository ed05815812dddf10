package client

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// do executes the call. In the normal case this is one attempt on an open connection. It returns nil or an
// *Error.
func (c *Client) do(ctx context.Context, cl *call) error {
	if c.opts.Observer == nil {
		return c.execute(ctx, cl)
	}
	end := c.observe(ctx, cl)
	err := c.execute(ctx, cl)
	end(err)
	return err
}

// doWith applies the caller's options to the call, and executes it.
func (c *Client) doWith(ctx context.Context, cl *call, opts []Option, allowed optionKind) error {
	if err := cl.apply(opts, allowed); err != nil {
		return err
	}
	return c.do(ctx, cl)
}

// execute is do without the observer.
func (c *Client) execute(ctx context.Context, cl *call) error {
	deadline, ok := c.applyDeadline(ctx, cl)
	if !ok {
		return c.failure(cl, nil)
	}
	var err error
	attempt := c.attemptContext(ctx, cl)
	if cn := c.launch(attempt, cl); cn == nil || !c.awaitSuccess(attempt, cl, cn) {
		err = c.retryOrFail(ctx, cl, deadline)
	}
	if cl.session != nil {
		cl.leaveSession()
	}
	if err == nil && cl.coversPartition() {
		return c.discoverPartitions(ctx, cl, deadline)
	}
	return err
}

// applyDeadline returns the deadline of the context, or zero if there is none, and stores it in the call. ok is
// false if the deadline has already passed.
func (c *Client) applyDeadline(ctx context.Context, cl *call) (deadline time.Time, ok bool) {
	if ctx.Done() == nil {
		c.sweeper.setTimeout(cl, false)
		return time.Time{}, true
	}
	if err := ctx.Err(); err != nil {
		cl.try.Outcome = retry.Canceled
		cl.cause = err
		return time.Time{}, false
	}
	deadline, ok = ctx.Deadline()
	c.sweeper.setTimeout(cl, ok)
	if ok && !cl.setDeadline(deadline) {
		cl.try.Outcome = retry.TimedOut
		return deadline, false
	}
	return deadline, true
}

// setDeadline stores the remaining time in the request for the server. It returns false if no time is left.
func (cl *call) setDeadline(deadline time.Time) bool {
	left := time.Until(deadline)
	if left <= 0 {
		return false
	}
	if cl.req.Flags&wire.FlagTimeLimit == 0 { // otherwise a proxy has chosen the time
		cl.req.Flags |= wire.FlagDeadline
		cl.req.DeadlineMs = uint32(min(left/time.Millisecond+1, 1<<31))
	}
	return true
}

// launch sends the call on an open connection and returns the connection. It returns nil if the call could
// not be sent.
func (c *Client) launch(ctx context.Context, cl *call) *conn {
	n := c.firstNode(c.route(cl))
	cl.node = n.address
	cn := n.linkOf(cl).conn.Load()
	lostPin := cl.pin != nil && cn != cl.pin
	if cn == nil || lostPin || !c.send(ctx, cl, cn) {
		return nil
	}
	return cn
}

// send submits the call. If that is not possible, it returns false, and the outcome is in the call.
func (c *Client) send(ctx context.Context, cl *call, cn *conn) bool {
	cl.node = cn.link.node.address
	cl.via = cn
	cl.hint = nil
	if !cn.checkLimits(cl) {
		return false
	}
	if !cn.probes || (cl.try.MayHaveExecuted && cl.req.Writes()) { // only the log knows the outcome of that attempt
		cl.req.Flags &^= wire.FlagProbe
	}
	if cl.req.Op == wire.OpPublish {
		cn.link.node.publisher.setHeader(&cl.req)
	}
	if cl.readsSession() && !cl.raw {
		cl.req.ConsistencyArg = 0
		if seen := c.tokens.Load(); seen != nil {
			cl.req.ConsistencyArg = seen.of(cl.partition)
		} else { // the server may be a router, which would ask any replica
			cl.req.Consistency = wire.Linearizable
		}
	}
	return cn.submit(ctx, cl)
}

// awaitSuccess waits for the outcome of a call that was sent on cn, and reports whether it has succeeded.
func (c *Client) awaitSuccess(ctx context.Context, cl *call, cn *conn) bool {
	cn.await(ctx, cl)
	return c.succeeded(cl)
}

// mayTryAgain reports whether the call was never sent, or is worth a retry.
func (c *Client) mayTryAgain(cl *call) bool {
	return cl.try.Outcome == retry.Untried || c.worthRetrying(cl)
}

// retryOrFail handles a first attempt that failed or was not possible.
func (c *Client) retryOrFail(ctx context.Context, cl *call, deadline time.Time) error {
	if cl.singleAttempt || !c.mayTryAgain(cl) {
		return c.failure(cl, nil)
	}
	return c.retry(ctx, cl, deadline)
}

// succeeded reports whether the last attempt has succeeded. It also records the reply's log index for
// session reads, and fills in the receipt.
func (c *Client) succeeded(cl *call) bool {
	if cl.try.Outcome != retry.Replied {
		return false
	}
	if seen := c.tokens.Load(); seen != nil {
		cl.recordIndex(seen)
	}
	if cl.try.Status != wire.OK {
		return false
	}
	if cl.req.Op == wire.OpWriteBatch || cl.try.MayHaveExecuted {
		cl.try.Status = cl.innerStatus() // the body of an OK reply may contain a refusal
		if cl.try.Status != wire.OK {
			cl.text = "" // drop the error message of an earlier attempt
			return false
		}
	}
	if cl.receipt != nil {
		cl.fillReceipt()
	}
	return true
}

// recordIndex stores the log index of a reply in the tokens. For a batch in one partition, it also
// finds the common status of items that were all refused.
func (cl *call) recordIndex(seen *tokens) {
	if cl.singleAttempt { // the items may belong to many partitions
		return
	}
	if !cl.raw && (cl.spans || cl.across()) { // the reply has no index for each of its partitions
		seen.invalid.Add(1)
		return
	}
	index := cl.version
	hasIndex := cl.replyHas(wire.ReplyIndex)
	if hasIndex {
		index = max(index, cl.reply.Index)
	}
	switch {
	case cl.raw: // a forwarded request (see Forward) is not recorded
	case index != 0:
		seen.record(cl, index)
	case cl.req.Op == wire.OpCommand && cl.req.Writes():
		seen.invalid.Add(1) // the reply of a script has no index
	}
	if hasIndex && cl.tokenGeneration != 0 {
		seen.renewed(cl)
	}
	if cl.try.Status == wire.OK && cl.partition >= 0 && cl.isBatch() {
		cl.try.Status = sharedRefusal(cl.dst)
	}
}

func (cl *call) fillReceipt() {
	*cl.receipt = Receipt{Node: cl.node, Version: cl.version}
	r := &cl.reply
	if cl.replyHas(wire.ReplyReceipt) {
		cl.receipt.Term = r.Term
		cl.receipt.Consistency = Consistency(r.Consistency)
		cl.receipt.Acks = Acks(r.Acks)
		cl.receipt.Durability = Durability(r.Durability)
	}
	if cl.replyHas(wire.ReplyIndex) {
		cl.receipt.Index = r.Index
	}
	if cl.replyHas(wire.ReplyTiming) {
		cl.receipt.Queue = time.Duration(r.QueueNs)
		cl.receipt.Apply = time.Duration(r.ApplyNs)
		cl.receipt.Sync = time.Duration(r.SyncNs)
	}
}

// failure converts the call's outcome into an error. cause is the reason why the retries ended, or nil.
func (c *Client) failure(cl *call, cause error) error {
	e := &Error{Cause: cl.cause}
	switch cl.try.Outcome {
	case retry.Untried:
		e.Status = statusUnavailable
	case retry.Replied:
		e.Status = Status(cl.try.Status)
		e.Message = cl.text
		e.RetryAfter = cl.retryAfter()
		if cl.try.Status < wire.InvalidArgument {
			e.Version = cl.version
		}
		e.Cause = cause
	case retry.LostUnsent, retry.LostSent, retry.Stalled:
		e.Status = statusUnavailable
		if c.isClosed() {
			e.Status = statusClosed
		}
	case retry.TimedOut, retry.TimedOutSent:
		e.Status = statusTimeout
		e.Cause = context.DeadlineExceeded
	case retry.Canceled, retry.CanceledSent:
		e.Status = statusCanceled
		if errors.Is(cl.cause, context.DeadlineExceeded) {
			e.Status = statusTimeout
		}
	}
	return c.annotate(cl, e)
}

// annotate adds the operation, key and node to e. If a write may have been executed in one of its attempts,
// it also sets the status to unknown outcome.
func (c *Client) annotate(cl *call, e *Error) error {
	annotated := *e
	annotated.Op = cl.opName()
	annotated.Key = c.shown(cl.errorKey())
	annotated.Node = cl.node
	if cl.outcomeUnknown() || annotated.Status.class() == statusUnknownOutcome {
		annotated.makeUnknown()
		if e.Status == statusUnavailable && errors.Is(e.Cause, context.DeadlineExceeded) {
			annotated.Message = wire.UnknownText(cl.unavailablePart() + " was unavailable until the deadline")
		}
	}
	return &annotated
}

// outcomeUnknown reports whether the call is a write that may have been executed although there was no answer.
func (cl *call) outcomeUnknown() bool { return cl.try.Unknown(cl.request()) }

// malformed returns the error for a reply with an invalid body.
func (c *Client) malformed(cl *call, cause error) error {
	return c.annotate(cl, &Error{Status: statusProtocolError, Cause: cause})
}
