package nodeclient

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file executes a call: it applies the deadline, makes the first attempt, and converts the
// outcome into an error. A call whose first attempt fails continues in retry.go.
//
// The result of the latest attempt is kept in cl.Try. Its Outcome says whether the server replied
// and, if not, whether the request had been sent. Its MayHaveExecuted field is set once any attempt
// may have run without the client receiving the result. Such a write can still be retried if it
// belongs to a session, which numbers the writes so that the server applies each only once.
//
// Some calls need special handling. A raw call is an already encoded request that a proxy is
// forwarding. A pinned call may use only one connection. A session read, which is a read at the
// SessionReads level, may go to any replica, and carries a token: the highest log index that the
// client has seen in the partition.

// Do executes cl, retrying if necessary, and reports it to the observer. In the common case, this
// takes a single attempt on an established connection. The result is nil or an *Error, as
// converted by Options.ExportError.
func (c *Client) Do(ctx context.Context, cl *Call) error {
	if c.opts.Observe == nil {
		return c.execute(ctx, cl)
	}
	end := c.opts.Observe(ctx, cl)
	err := c.execute(ctx, cl)
	end(err)
	return err
}

// DoWithGrace is like Do, for a write whose reply is the only copy of the data that it removes. If
// ctx ends while the write may have been executed, the call continues for up to the grace period,
// and retries if necessary, in order to return that reply.
func (c *Client) DoWithGrace(ctx context.Context, cl *Call, grace time.Duration) error {
	if ctx.Done() == nil || ctx.Err() != nil {
		return c.Do(ctx, cl)
	}
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	if deadline, ok := ctx.Deadline(); ok {
		var stopTimer context.CancelFunc
		extended, stopTimer = context.WithDeadline(extended, deadline.Add(grace))
		defer stopTimer()
	}
	stop := context.AfterFunc(ctx, func() {
		if ctx.Err() == context.Canceled { // a deadline has been extended above
			time.AfterFunc(grace, cancel)
		}
	})
	defer stop()
	cl.withoutGrace = ctx
	return c.Do(extended, cl)
}

// execute is like do, but does not notify the observer.
func (c *Client) execute(ctx context.Context, cl *Call) error {
	deadline, ok := c.applyDeadline(ctx, cl)
	if !ok {
		return c.failure(cl, nil)
	}
	var err error
	if cn := c.launch(ctx, cl); cn == nil || !c.awaitSuccess(ctx, cl, cn) {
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
func (c *Client) applyDeadline(ctx context.Context, cl *Call) (deadline time.Time, ok bool) {
	if ctx.Done() == nil {
		c.sweeper.setTimeout(cl, false)
		return time.Time{}, true
	}
	if err := ctx.Err(); err != nil {
		cl.Try.Outcome = retry.Canceled
		cl.cause = err
		return time.Time{}, false
	}
	deadline, ok = ctx.Deadline()
	c.sweeper.setTimeout(cl, ok)
	if ok && !cl.setDeadline(deadline) {
		cl.Try.Outcome = retry.TimedOut
		return deadline, false
	}
	return deadline, true
}

// setDeadline stores the time remaining until deadline in the request header. It returns false if
// the deadline has passed.
func (cl *Call) setDeadline(deadline time.Time) bool {
	remaining := time.Until(deadline)
	if remaining <= 0 {
		return false
	}
	if cl.Req.Flags&wire.FlagTimeLimit == 0 { // otherwise, keep the time limit that a proxy has set
		cl.Req.Flags |= wire.FlagDeadline
		// Round up, so that the server does not give up before the caller does.
		cl.Req.DeadlineMs = uint32(min(remaining/time.Millisecond+1, 1<<31))
	}
	return true
}

// launch makes the first attempt to send cl, without waiting for a connection to be established. It
// returns the connection that it used, or nil if the call could not be sent.
func (c *Client) launch(ctx context.Context, cl *Call) *Conn {
	n := c.firstNode(c.route(cl))
	cl.Node = n.address
	cn := n.linkOf(cl).conn.Load()
	lostPin := cl.Pin != nil && cn != cl.Pin
	if cn == nil || lostPin || !c.send(ctx, cl, cn) {
		return nil
	}
	return cn
}

// send fills in the parts of the request that depend on the connection, and submits cl to cn. If
// the call cannot be submitted, send stores the outcome in cl and returns false.
func (c *Client) send(ctx context.Context, cl *Call, cn *Conn) bool {
	cl.Node = cn.link.node.address
	cl.Via = cn
	cl.hint = nil
	if !cn.checkLimits(cl) {
		return false
	}
	// FlagProbe marks a blocking command, such as BLPOP, that the server need not write to its log
	// if it finds nothing, because no earlier attempt can take effect. Clear the flag if an earlier
	// attempt of a write may have been executed, because only the log can determine the outcome of
	// that attempt.
	if cl.Try.MayHaveExecuted && cl.Req.Writes() {
		cl.Req.Flags &^= wire.FlagProbe
	}
	if cl.Req.Op == wire.OpPublish {
		cn.link.node.publisher.setHeader(&cl.Req)
	}
	// The replica must not return data that is older than the token.
	if cl.isSessionRead() && !cl.Raw {
		cl.Req.ConsistencyArg = 0
		if toks := c.tokens.Load(); toks != nil {
			cl.Req.ConsistencyArg = toks.of(cl.Partition)
		} else { // the server may be a router, which could otherwise pick any replica
			cl.Req.Consistency = wire.Linearizable
		}
	}
	return cn.submit(ctx, cl)
}

// awaitSuccess waits for the outcome of a call that was sent on cn, and reports whether it
// succeeded.
func (c *Client) awaitSuccess(ctx context.Context, cl *Call, cn *Conn) bool {
	cn.await(ctx, cl)
	return c.succeeded(cl)
}

// MayTryAgain reports whether the call has not been attempted yet or is worth retrying.
func (c *Client) MayTryAgain(cl *Call) bool {
	return cl.Try.Outcome == retry.Untried || c.worthRetrying(cl)
}

// retryOrFail handles a call whose first attempt failed or could not be made. It retries the call
// if that is allowed, and otherwise returns the call's error.
func (c *Client) retryOrFail(ctx context.Context, cl *Call, deadline time.Time) error {
	if cl.SingleAttempt || !c.MayTryAgain(cl) {
		return c.failure(cl, nil)
	}
	return c.retry(ctx, cl, deadline)
}

// succeeded reports whether the last attempt succeeded. As a side effect, it records the reply's
// log index for session reads.
func (c *Client) succeeded(cl *Call) bool {
	if cl.Try.Outcome != retry.Replied {
		return false
	}
	if toks := c.tokens.Load(); toks != nil {
		cl.recordIndex(toks)
	}
	if cl.Try.Status != wire.OK {
		return false
	}
	if cl.Req.Op == wire.OpWriteBatch || cl.Try.MayHaveExecuted {
		cl.Try.Status = cl.innerStatus() // the body of an OK reply may contain a rejection
		if cl.Try.Status != wire.OK {
			cl.text = "" // discard the error message from an earlier attempt
			return false
		}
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
func (cl *Call) recordIndex(toks *tokens) {
	if cl.SingleAttempt { // the items may belong to many partitions
		return
	}
	if !cl.Raw && (cl.spansPartitions || cl.across()) { // the reply does not have an index for every partition
		toks.generation.Add(1)
		return
	}
	index := cl.Version
	hasIndex := cl.ReplyHas(wire.ReplyIndex)
	if hasIndex {
		index = max(index, cl.Reply.Index)
	}
	switch {
	case cl.Raw: // forwarded requests are not recorded (see Forward)
	case index != 0:
		toks.record(cl, index)
	case cl.Req.Op == wire.OpCommand && cl.Req.Writes():
		toks.generation.Add(1) // a script's reply has no index
	}
	if hasIndex && cl.tokenGeneration != 0 {
		toks.renewed(cl)
	}
	if cl.Try.Status == wire.OK && cl.Partition >= 0 && cl.isBatch() {
		cl.Try.Status = commonRejection(cl.Dst)
	}
}

// failure converts the call's outcome into an error. The cause is the reason why retrying stopped,
// and may be nil.
func (c *Client) failure(cl *Call, cause error) error {
	e := &Error{Cause: cl.cause}
	switch cl.Try.Outcome {
	case retry.Replied:
		e.Status = Status(cl.Try.Status)
		e.Message = cl.text
		e.RetryAfter = cl.retryAfter()
		// Statuses below InvalidArgument are results rather than errors, such as a version
		// mismatch, and their replies include the entry's version.
		if cl.Try.Status < wire.InvalidArgument {
			e.Version = cl.Version
		}
		e.Cause = cause
	case retry.Untried, retry.LostUnsent, retry.LostSent, retry.Stalled:
		e.Status = statusUnavailable
		if c.IsClosed() {
			e = c.ClosedError()
		}
	case retry.TimedOut, retry.TimedOutSent:
		e.Status = statusTimeout
		e.Cause = context.DeadlineExceeded
	case retry.Canceled, retry.CanceledSent:
		e.Status = StatusCanceled
		if errors.Is(cl.cause, context.DeadlineExceeded) {
			e.Status = statusTimeout
		}
	}
	return c.Annotate(cl, e)
}

// Annotate returns a copy of e with the call's operation, key and node filled in. If the call is a
// write that any of its attempts may have executed, the copy reports an unknown outcome instead of
// e's status.
func (c *Client) Annotate(cl *Call, e *Error) error {
	annotated := *e
	annotated.Op = cl.OpName()
	annotated.Key = cl.ErrorKey()
	annotated.Node = cl.Node
	if cl.OutcomeUnknown() || annotated.Status.class() == statusUnknownOutcome {
		annotated.MakeUnknown()
		if e.Status == statusUnavailable && errors.Is(e.Cause, context.DeadlineExceeded) {
			annotated.Message = wire.UnknownText(cl.unavailablePart() + " was unavailable until the deadline")
		}
	}
	if leader := c.unreachableLeader(cl); leader != "" && cl.Node != cl.redirectedTo.address {
		annotated.Message = strings.TrimPrefix(annotated.Message+leader, "; ")
	}
	return c.opts.ExportError(annotated)
}

// OutcomeUnknown reports whether the call is a write that may have been executed even though no
// reply confirmed it.
func (cl *Call) OutcomeUnknown() bool { return cl.Try.Unknown(cl.request()) }

// Malformed returns the error for a reply whose body cannot be decoded.
func (c *Client) Malformed(cl *Call, cause error) error {
	return c.Annotate(cl, &Error{Status: statusProtocolError, Cause: cause})
}

// firstNode returns the node for the first attempt of a call, which is routed unless
// Options.FirstAddress names another node.
func (c *Client) firstNode(routed *Node) *Node {
	if c.opts.FirstAddress != nil {
		for _, n := range *c.all.Load() {
			if n.address == c.opts.FirstAddress() {
				return n
			}
		}
	}
	return routed
}

// DoAll executes calls in parallel and returns the error of each. It submits every call before
// waiting for any, and starts a goroutine only for calls that do not succeed on the first attempt.
// The caller must not release any of the calls until DoAll returns.
func (c *Client) DoAll(ctx context.Context, calls []*Call) []error {
	errs := make([]error, len(calls))
	conns := make([]*Conn, len(calls))
	deadlines := make([]time.Time, len(calls))
	live := make([]bool, len(calls))
	for i, cl := range calls {
		if c.opts.Observe != nil {
			end := c.opts.Observe(ctx, cl)
			defer func() { end(errs[i]) }()
		}
		deadlines[i], live[i] = c.applyDeadline(ctx, cl)
		if live[i] {
			conns[i] = c.launch(ctx, cl)
		} else {
			errs[i] = c.failure(cl, nil)
		}
	}
	var wg sync.WaitGroup
	for i, cl := range calls {
		if !live[i] {
			continue
		}
		if conns[i] != nil && c.awaitSuccess(ctx, cl, conns[i]) {
			continue
		}
		wg.Go(func() { errs[i] = c.retryOrFail(ctx, cl, deadlines[i]) })
	}
	wg.Wait()
	for _, cl := range calls {
		if cl.session != nil {
			cl.leaveSession()
		}
	}
	return errs
}

// ReleaseAll releases each of the calls.
func (c *Client) ReleaseAll(calls []*Call) {
	for _, cl := range calls {
		c.Release(cl)
	}
}

// WithTimeout returns a context that is limited by Options.Timeout, or ctx itself if ctx already
// has a deadline or the timeout is disabled.
func (c *Client) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok || c.opts.Timeout < 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.opts.Timeout)
}

// Ask sends a request that has no key to target, or to any node if target is nil, and returns the
// reply body.
func (c *Client) Ask(ctx context.Context, target *Node, op wire.Op, body []byte) ([]byte, error) {
	cl := c.Begin(op, "")
	defer c.Release(cl)
	cl.Target = target
	cl.Value = body
	if err := c.Do(ctx, cl); err != nil {
		return nil, err
	}
	return cl.Dst, nil
}
