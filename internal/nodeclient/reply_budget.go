package nodeclient

import (
	"cmp"
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// To make retries safe, a partition stores the reply to each write, and returns that reply if the
// write arrives again. It discards the reply once the client acknowledges it in a later request.
// The total size of these replies is limited by the reply budget, and the partition rejects a write
// whose reply would exceed it, with the status BUSY. This can happen, for example, when many
// goroutines pop large elements from a list at once. This file lets a rejected write wait for
// space. See docs/design/replication.md.

// smallReplyBytes is the size up to which a reply is unlikely to exhaust the budget. When a larger
// reply to a write arrives, the connection's reader signals conn.replyBudgetFreed, because the next
// write will acknowledge that reply and so free its space.
const smallReplyBytes = 4 << 10

// bulkyReplyBytes is the size above which a few replies can exhaust the budget. The client
// acknowledges such a reply immediately, because its next write may be seconds away.
const bulkyReplyBytes = 256 << 10

// acknowledge sends a PING that acknowledges a session's replies up to the given sequence number, and
// waits until the server has replied or the connection has failed.
func (cn *Conn) acknowledge(session wire.SessionID, sequence uint64) {
	c := cn.link.node.client
	cl := c.Begin(wire.OpPing, "")
	defer c.Release(cl)
	cl.setAcknowledgment(session, sequence)
	if cn.submit(context.Background(), cl) {
		<-cl.done
	}
}

func (cl *Call) setAcknowledgment(session wire.SessionID, sequence uint64) {
	cl.Req.Flags |= wire.FlagSession
	cl.Req.Session = session
	cl.Req.Sequence = 0
	cl.Req.Acknowledged = sequence
}

// retryInTurn retries a write that is subject to Options.Timeout for as long as it is rejected with
// BUSY while other writes on its connection receive bulky replies. The write is then queued behind
// those writes in effect, so each attempt gets a new timeout, which the sweeper restarts as usual.
// Like a server's wait for memory, this ends after budget.MaxWait. If done is false, the call needs
// ordinary retries.
func (c *Client) retryInTurn(ctx context.Context, cl *Call) (done bool, err error) {
	start := time.Now()
	waitCtx := cmp.Or(cl.withoutGrace, ctx)
	for c.waitsItsTurn(cl) && time.Since(start) < budget.MaxWait {
		if err := c.pauseBeforeAttempt(waitCtx, cl, start, new(backoff.Pause)); err != nil {
			return true, err
		}
		c.sweeper.setTimeout(cl, false)
		if !c.mayResend(cl, cl.Via) {
			return true, c.failure(cl, nil)
		}
		if c.send(ctx, cl, cl.Via) && c.awaitSuccess(ctx, cl, cl.Via) {
			return true, nil
		}
		if !c.worthRetrying(cl) {
			return true, c.failure(cl, nil)
		}
	}
	return false, nil
}

// waitsItsTurn reports whether retryInTurn applies to the call's latest attempt.
func (c *Client) waitsItsTurn(cl *Call) bool {
	if !cl.mayExpire || !cl.repliedWith(wire.Busy) || !cl.Req.Writes() || cl.Try.MayHaveExecuted {
		return false
	}
	cl.Via.mu.Lock()
	defer cl.Via.mu.Unlock()
	return time.Since(cl.Via.bulkyReplyAt) < c.opts.Timeout
}

// exceedsReplyBudget reports whether the last attempt was rejected because the partition could not
// store its reply. A full queue also results in BUSY, but that reply includes a retry delay.
func (cl *Call) exceedsReplyBudget() bool {
	return cl.repliedWith(wire.Busy) && cl.retryAfter() == 0
}

// awaitReplyBudget waits until a large reply on this connection frees part of the budget, or for at
// most maxWait. It is called between attempts of a write; start is the time of the first retry.
//
// It returns an error rather than allowing an attempt that starts just before the deadline. Such an
// attempt could time out after the server has executed it, and a pop would then remove an element
// that no client receives. The margin is 1/16 of the time already spent retrying, so it scales with
// the caller's timeout: after 8s of retries, at least 0.5s must remain.
func (cn *Conn) awaitReplyBudget(ctx context.Context, maxWait time.Duration, start time.Time) error {
	select {
	case <-cn.replyBudgetFreed:
	case <-time.After(maxWait):
	case <-ctx.Done():
		return ctx.Err()
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < time.Since(start)/16 {
		return context.DeadlineExceeded
	}
	return nil
}
