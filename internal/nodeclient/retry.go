package nodeclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file retries calls whose first attempt has failed. Package retry decides whether and when to
// retry; the code here carries out those decisions. Each iteration backs off, waits for a
// connection to the right node, checks that resending is safe, and sends the call again. A write
// normally keeps its session ID and sequence number across attempts, so that the server applies it
// only once.

// worthRetrying reports whether it is safe to send the request again and another attempt could
// succeed.
func (c *Client) worthRetrying(cl *Call) bool {
	return cl.needsCoordinator() || cl.Try.Retriable(cl.request(), !c.IsClosed())
}

// retry retries a call whose first attempt has failed, until the call succeeds, fails permanently
// or reaches its deadline.
func (c *Client) retry(ctx context.Context, cl *Call, deadline time.Time) error {
	if done, err := c.retryInTurn(ctx, cl); done {
		return err
	}
	hasDeadline := !deadline.IsZero()
	withoutGrace := cmp.Or(cl.withoutGrace, ctx)
	if !hasDeadline && cl.mayExpire {
		// From here on, a timer enforces the rest of Options.Timeout instead of the sweeper.
		cl.mayExpire = false
		var cancel context.CancelFunc
		remaining := c.opts.Timeout - c.sweeper.spent(cl)
		ctx, cancel = context.WithTimeout(ctx, remaining)
		defer cancel()
		withoutGrace, cancel = context.WithTimeout(withoutGrace, remaining)
		defer cancel()
	}
	start := time.Now()
	last := c.newLastRejection(ctx, cl, hasDeadline)
	var pause backoff.Pause
	for {
		last.record(cl)
		// A write that has certainly not been executed needs no grace period.
		waitCtx := withoutGrace
		if cl.OutcomeUnknown() {
			waitCtx = ctx
		}
		if err := c.pauseBeforeAttempt(waitCtx, cl, start, &pause); err != nil {
			return err
		}
		cn, err := c.connection(waitCtx, cl)
		if err != nil {
			return err
		}
		// If there is too little time left for another reply, wait for the deadline and report the
		// last rejection.
		if !last.beginAttempt(cl) {
			<-waitCtx.Done()
			return c.failure(cl, waitCtx.Err())
		}
		if hasDeadline && !cl.setDeadline(deadline) {
			cl.Try.Outcome = retry.TimedOut
			last.explainTimeout(cl)
			return c.failure(cl, context.DeadlineExceeded)
		}
		if !c.mayResend(cl, cn) {
			return c.failure(cl, nil)
		}
		cl.markRetry()
		if c.send(ctx, cl, cn) && c.awaitSuccess(ctx, cl, cn) {
			return nil
		}
		if last.explainTimeout(cl) {
			return c.failure(cl, context.DeadlineExceeded)
		}
		if !c.worthRetrying(cl) {
			return c.failure(cl, nil)
		}
	}
}

// pauseBeforeAttempt backs off before the next attempt of a call; start is the time at which
// retrying began, and pause holds the backoff of a long poll. It returns the call's final error if
// no further attempt should be made.
func (c *Client) pauseBeforeAttempt(ctx context.Context, cl *Call, start time.Time, pause *backoff.Pause) error {
	wait, again := c.nextAttempt(cl)
	if cl.LongPoll && wait > 0 {
		wait = max(wait, pause.NextJittered(longPollPauses, rand.Uint64()))
	}
	switch {
	case !again:
		return c.failure(cl, nil)
	case cl.exceedsReplyBudget():
		// The partition has no space to store the write's reply (see reply_budget.go).
		if err := cl.Via.awaitReplyBudget(ctx, wait, start); err != nil {
			return c.failure(cl, err)
		}
	case wait > 0 && !timeutil.Sleep(ctx, wait):
		return c.failure(cl, ctx.Err())
	}
	return nil
}

// nextAttempt updates the call's routing and session based on the outcome of the last attempt. It
// returns how long to wait before the next attempt, and whether there should be one at all.
func (c *Client) nextAttempt(cl *Call) (wait time.Duration, again bool) {
	if cl.needsCoordinator() {
		c.redirectToCoordinator(cl)
		return 0, true
	}
	redirected := cl.repliedWith(wire.NotLeader) && c.redirect(cl, cl.Via.link.node, cl.leader)
	decision := cl.Try.Next(redirected, cl.retryAfter(), rand.Uint64())
	if decision.Refresh && (cl.Try.Outcome == retry.Replied || c.routes.Load() != nil) {
		c.refreshSoon()
	}
	if cl.exceedsReplyBudget() && !cl.Try.MayHaveExecuted && cl.session != nil {
		// Release the sequence number. Leaving it unused would block the acknowledgment of later
		// replies, so the partition could not free them.
		cl.clearSession()
	}
	if decision.Renew != retry.Keep {
		c.renewSession(cl, decision.Renew == retry.Plain)
	}
	return decision.Wait, decision.Again
}

// renewSession handles a write that the server rejected, without executing it, because of its
// session. The next attempt uses a new session, or no session if noSession is set.
func (c *Client) renewSession(cl *Call, noSession bool) {
	old := cl.session
	cl.clearSession()
	cl.noSession = noSession
	cn := old.conn
	cn.dropSession(old)
	// Session IDs are derived from the server's clock, which the client reads during the handshake.
	// Reconnect to read it again.
	if cn.clock.NeedsResync(&old.Session, retry.DefaultAges(), time.Now()) {
		cn.fail(errClockJumped)
	}
}

// errPinnedConnLost is the error for a scan that has lost the only connection on which its cursor
// is valid.
var errPinnedConnLost = errors.New("the scan lost the connection on which its cursor is valid")

// errTargetChanged is the error for a call to a specific node whose address has changed hands.
var errTargetChanged = errors.New("the address now leads to a different node")

var errClockJumped = errors.New("the server's clock has jumped")

// clearSession removes the call from its session. It must not be called while an attempt is in
// progress.
func (cl *Call) clearSession() {
	if cl.session != nil {
		cl.leaveSession()
	}
	cl.Req.Flags &^= wire.FlagSession
}

// mayResend reports whether it is safe to send the call again on cn. If so, it also updates the
// session fields of the request.
func (c *Client) mayResend(cl *Call, cn *Conn) bool {
	var sess *retry.Session
	if cl.session != nil {
		sess = &cl.session.Session
	}
	verdict := cl.Try.Resend(cl.request(), sess, cn.deduplicates(cl.Req.Op), retry.DefaultAges(), time.Now())
	// Leave the old session, so that sending the call assigns a new sequence number.
	if verdict == retry.Renumber {
		cl.clearSession()
	}
	if s := cl.session; s != nil { // acknowledge recent replies, so that the server can free them
		s.conn.mu.Lock()
		cl.Req.Acknowledged = s.Acked()
		s.conn.mu.Unlock()
	}
	return verdict != retry.Denied
}

// connection waits until there is a connection to a node that can execute cl, and returns it. It
// fails if ctx is done, the client is closed, or the connection error is permanent.
func (c *Client) connection(ctx context.Context, cl *Call) (*Conn, error) {
	var poll backoff.Pause
	pauses := retry.ElectPauses
	if cl.LongPoll {
		pauses = longPollPauses
	}
	for {
		changed := c.changes()
		n := c.route(cl)
		l := n.linkOf(cl)
		cn := l.conn.Load()
		if cl.Pin != nil && cn != cl.Pin {
			cl.Try.Outcome = retry.LostUnsent
			cl.cause = errPinnedConnLost
			return nil, c.failure(cl, nil)
		}
		reachedOtherNode := cn != nil && cn.pushes && cl.Via != nil && cn.nodeID != cl.Via.nodeID
		if reachedOtherNode && cl.Target != nil && n.seed {
			cl.Try.Outcome = retry.LostUnsent
			cl.cause = errTargetChanged
			return nil, c.failure(cl, nil)
		}
		if cn != nil && cn.cause() == nil {
			// A connection that has failed is skipped. Its link will soon remove it, which closes
			// the changed channel.
			return cn, nil
		}
		cl.Node = n.address
		err := l.lastError()
		if c.IsClosed() {
			return nil, c.Annotate(cl, c.ClosedError())
		}
		clustered := c.routes.Load() != nil
		if e, ok := errors.AsType[*Error](err); ok && retry.Permanent(wire.Status(e.Status), clustered) {
			return nil, c.Annotate(cl, e)
		}
		n.start()
		var pollTimer <-chan time.Time
		if clustered { // the leader may have changed
			c.refreshSoon()
			pollTimer = time.After(poll.NextJittered(pauses, rand.Uint64()))
		}
		select {
		case <-changed:
		case <-pollTimer:
		case <-c.ctx.Done():
		case <-ctx.Done():
			return nil, c.Annotate(cl, cl.notConnected(ctx.Err(), err, clustered))
		}
	}
}

// notConnected returns the error for a call whose context ended while it was waiting for a
// connection. The dialErr argument is the error from the last connection attempt, and may be nil.
func (cl *Call) notConnected(cause, dialErr error, clustered bool) *Error {
	e := &Error{Status: statusUnavailable, Cause: cause}
	if errors.Is(cause, context.Canceled) {
		e.Status = StatusCanceled
	}
	if to := cl.destination(); clustered && to >= 0 && cl.Target == nil {
		e.Message = wire.NotConnectedText +
			fmt.Sprintf(" to a leader of partition %d, which may have lost its majority", to)
	}
	if dialErr != nil {
		e.Message = cmp.Or(e.Message, wire.NotConnectedText) + ": " + dialErr.Error()
	}
	return e
}

// retryAfter returns how long the last reply asked the client to wait before retrying, or 0 if it
// did not specify a delay.
func (cl *Call) retryAfter() time.Duration {
	if !cl.ReplyHas(wire.ReplyRetryAfter) {
		return 0
	}
	return time.Duration(cl.Reply.RetryAfterMs) * time.Millisecond
}
