package client

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file executes a call: it applies the deadline, makes the first attempt, and converts the
// outcome into an error. A call whose first attempt fails continues in retry.go.
//
// The result of the latest attempt is kept in cl.try. Its Outcome says whether the server replied
// and, if not, whether the request had been sent. Its MayHaveExecuted field is set once any attempt
// may have run without the client receiving the result. Such a write can still be retried if it
// belongs to a session, which numbers the writes so that the server applies each only once.
//
// Some calls need special handling. A raw call is an already encoded request that a proxy is
// forwarding. A pinned call may use only one connection. A session read, which is a read at the
// SessionReads level, may go to any replica, and carries a token: the highest log index that the
// client has seen in the partition.

// do executes cl, retrying if necessary, and reports it to the observer. In the common case, this
// takes a single attempt on an established connection. The result is nil or an *Error.
func (c *Client) do(ctx context.Context, cl *call) error {
	if c.opts.Observer == nil {
		return c.execute(ctx, cl)
	}
	end := c.observe(ctx, cl)
	err := c.execute(ctx, cl)
	end(err)
	return err
}

// doWith applies the caller's options to cl and executes it.
func (c *Client) doWith(ctx context.Context, cl *call, opts []Option, allowed optionKind) error {
	if err := cl.apply(opts, allowed); err != nil {
		return err
	}
	return c.do(ctx, cl)
}

// execute is like do, but does not notify the observer.
func (c *Client) execute(ctx context.Context, cl *call) error {
	deadline, ok := c.applyDeadline(ctx, cl)
	if !ok {
		return c.failure(cl, nil)
	}
	var err error
	attemptCtx := c.attemptContext(ctx, cl)
	if cn := c.launch(attemptCtx, cl); cn == nil || !c.awaitSuccess(attemptCtx, cl, cn) {
		err = c.retryOrFail(ctx, cl, deadline)
	}
	if cl.session != nil {
		cl.leaveSession()
	}
	// A scan, backup or prefix watch must not miss keys that a split has just moved to a new
	// partition, so check for partitions that the client does not know yet.
	if err == nil && cl.coversPartition() {
		return c.discoverPartitions(ctx, cl, deadline)
	}
	return err
}

// applyDeadline stores the context's deadline in cl, or has the sweeper (the goroutine that
// enforces timeouts) apply Options.Timeout if there is none. It returns the deadline, which is zero
// in the latter case. If the context is already done, it stores the outcome in cl and returns
// false.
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

// setDeadline stores the time remaining until deadline in the request header. It returns false if
// the deadline has passed.
func (cl *call) setDeadline(deadline time.Time) bool {
	remaining := time.Until(deadline)
	if remaining <= 0 {
		return false
	}
	if cl.req.Flags&wire.FlagTimeLimit == 0 { // otherwise, keep the time limit that a proxy has set
		cl.req.Flags |= wire.FlagDeadline
		// Round up, so that the server does not give up before the caller does.
		cl.req.DeadlineMs = uint32(min(remaining/time.Millisecond+1, 1<<31))
	}
	return true
}

// launch makes the first attempt to send cl, without waiting for a connection to be established. It
// returns the connection that it used, or nil if the call could not be sent.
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

// send fills in the parts of the request that depend on the connection, and submits cl to cn. If
// the call cannot be submitted, send stores the outcome in cl and returns false.
func (c *Client) send(ctx context.Context, cl *call, cn *conn) bool {
	cl.node = cn.link.node.address
	cl.via = cn
	cl.hint = nil
	if !cn.checkLimits(cl) {
		return false
	}
	// FlagProbe marks a blocking command, such as BLPOP, that the server need not write to its log
	// if it finds nothing, because no earlier attempt can take effect. Clear the flag if an earlier
	// attempt of a write may have been executed, because only the log can determine the outcome of
	// that attempt.
	if !cn.probes || (cl.try.MayHaveExecuted && cl.req.Writes()) {
		cl.req.Flags &^= wire.FlagProbe
	}
	if cl.req.Op == wire.OpPublish {
		cn.link.node.publisher.setHeader(&cl.req)
	}
	// The replica must not return data that is older than the token.
	if cl.isSessionRead() && !cl.raw {
		cl.req.ConsistencyArg = 0
		if toks := c.tokens.Load(); toks != nil {
			cl.req.ConsistencyArg = toks.of(cl.partition)
		} else { // the server may be a router, which could otherwise pick any replica
			cl.req.Consistency = wire.Linearizable
		}
	}
	return cn.submit(ctx, cl)
}

// awaitSuccess waits for the outcome of a call that was sent on cn, and reports whether it
// succeeded.
func (c *Client) awaitSuccess(ctx context.Context, cl *call, cn *conn) bool {
	cn.await(ctx, cl)
	return c.succeeded(cl)
}

// mayTryAgain reports whether the call has not been attempted yet or is worth retrying.
func (c *Client) mayTryAgain(cl *call) bool {
	return cl.try.Outcome == retry.Untried || c.worthRetrying(cl)
}

// retryOrFail handles a call whose first attempt failed or could not be made. It retries the call
// if that is allowed, and otherwise returns the call's error.
func (c *Client) retryOrFail(ctx context.Context, cl *call, deadline time.Time) error {
	if cl.singleAttempt || !c.mayTryAgain(cl) {
		return c.failure(cl, nil)
	}
	return c.retry(ctx, cl, deadline)
}

// succeeded reports whether the last attempt succeeded. As side effects, it records the reply's log
// index for session reads and fills in the caller's receipt.
func (c *Client) succeeded(cl *call) bool {
	if cl.try.Outcome != retry.Replied {
		return false
	}
	if toks := c.tokens.Load(); toks != nil {
		cl.recordIndex(toks)
	}
	if cl.try.Status != wire.OK {
		return false
	}
	if cl.req.Op == wire.OpWriteBatch || cl.try.MayHaveExecuted {
		cl.try.Status = cl.innerStatus() // the body of an OK reply may contain a rejection
		if cl.try.Status != wire.OK {
			cl.text = "" // discard the error message from an earlier attempt
			return false
		}
	}
	if cl.receipt != nil {
		cl.fillReceipt()
	}
	return true
}

// recordIndex raises the token of the call's partition to the log index in the reply, so that later
// session reads reflect this call. An entry's version is the log index of its last write, so it
// serves the same purpose. If the reply does not say how far each affected partition has advanced,
// recordIndex invalidates all tokens by incrementing their generation, and the next session read of
// each partition is made linearizable.
//
// In addition, if the call is a single-partition batch that was rejected as a whole, recordIndex
// sets the call's status to the reason for the rejection.
func (cl *call) recordIndex(toks *tokens) {
	if cl.singleAttempt { // the items may belong to many partitions
		return
	}
	if !cl.raw && (cl.spansPartitions || cl.across()) { // the reply does not have an index for every partition
		toks.generation.Add(1)
		return
	}
	index := cl.version
	hasIndex := cl.replyHas(wire.ReplyIndex)
	if hasIndex {
		index = max(index, cl.reply.Index)
	}
	switch {
	case cl.raw: // forwarded requests are not recorded (see Forward)
	case index != 0:
		toks.record(cl, index)
	case cl.req.Op == wire.OpCommand && cl.req.Writes():
		toks.generation.Add(1) // a script's reply has no index
	}
	if hasIndex && cl.tokenGeneration != 0 {
		toks.renewed(cl)
	}
	if cl.try.Status == wire.OK && cl.partition >= 0 && cl.isBatch() {
		cl.try.Status = commonRejection(cl.dst)
	}
}

// fillReceipt copies the details of the reply into the caller's Receipt.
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

// failure converts the call's outcome into an error. The cause is the reason why retrying stopped,
// and may be nil.
func (c *Client) failure(cl *call, cause error) error {
	e := &Error{Cause: cl.cause}
	switch cl.try.Outcome {
	case retry.Replied:
		e.Status = Status(cl.try.Status)
		e.Message = cl.text
		e.RetryAfter = cl.retryAfter()
		// Statuses below InvalidArgument are results rather than errors, such as a version
		// mismatch, and their replies include the entry's version.
		if cl.try.Status < wire.InvalidArgument {
			e.Version = cl.version
		}
		e.Cause = cause
	case retry.Untried, retry.LostUnsent, retry.LostSent, retry.Stalled:
		e.Status = statusUnavailable
		if c.isClosed() {
			e = c.closedError()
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

// annotate returns a copy of e with the call's operation, key and node filled in. If the call is a
// write that any of its attempts may have executed, the copy reports an unknown outcome instead of
// e's status.
func (c *Client) annotate(cl *call, e *Error) error {
	annotated := *e
	annotated.Op = cl.opName()
	annotated.Key = cl.errorKey()
	annotated.Node = cl.node
	if cl.outcomeUnknown() || annotated.Status.class() == statusUnknownOutcome {
		annotated.makeUnknown()
		if e.Status == statusUnavailable && errors.Is(e.Cause, context.DeadlineExceeded) {
			annotated.Message = wire.UnknownText(cl.unavailablePart() + " was unavailable until the deadline")
		}
	}
	return &annotated
}

// outcomeUnknown reports whether the call is a write that may have been executed even though no
// reply confirmed it.
func (cl *call) outcomeUnknown() bool { return cl.try.Unknown(cl.request()) }

// malformed returns the error for a reply whose body cannot be decoded.
func (c *Client) malformed(cl *call, cause error) error {
	return c.annotate(cl, &Error{Status: statusProtocolError, Cause: cause})
}
