package client

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// To make retries safe, a partition stores the reply to each write until the client acknowledges
// it. The total size of these replies is limited by the reply budget, and the partition rejects a
// write whose reply would exceed it. See docs/decisions/0048.

// smallReplyBytes is the size up to which a reply is unlikely to exhaust the budget.
const smallReplyBytes = 4 << 10

// exceedsReplyBudget reports whether the last attempt was rejected because the partition could not
// store its reply. A full queue also results in BUSY, but that reply includes a retry delay.
func (cl *call) exceedsReplyBudget() bool {
	return cl.repliedWith(wire.Busy) && cl.retryAfter() == 0
}

// awaitReplyBudget waits until a large reply on this connection frees part of the budget, or for at
// most maxWait. It is called between attempts of a write; start is the time of the first retry.
//
// If the time left until the deadline is less than 1/16 of the time already spent retrying, it
// returns an error rather than allowing another attempt. An attempt that times out could remove an
// element from a queue without any client receiving it.
func (cn *conn) awaitReplyBudget(ctx context.Context, maxWait time.Duration, start time.Time) error {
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
