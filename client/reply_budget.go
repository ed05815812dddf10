package client

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A partition stores the replies of writes until the client acknowledges them. It refuses a write
// if the reply would exceed its reply budget: see docs/decisions/0048.

// smallReplyBytes is the size up to which replies rarely exhaust the budget.
const smallReplyBytes = 4 << 10

// exceedsReplyBudget reports whether the last attempt was refused because the partition could not store its
// reply. A full queue is BUSY too, but that reply has a time to wait.
func (cl *call) exceedsReplyBudget() bool {
	return cl.repliedWith(wire.Busy) && cl.retryAfter() == 0
}

// awaitReplyBudget waits before the next attempt of a write that has been retried since began. It returns
// an error shortly before the deadline, because an attempt that times out may pop a job that no
// client receives.
func (cn *conn) awaitReplyBudget(ctx context.Context, maxWait time.Duration, began time.Time) error {
	select {
	case <-cn.replyBudgetFreed:
	case <-time.After(maxWait):
	case <-ctx.Done():
		return ctx.Err()
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < time.Since(began)/16 {
		return context.DeadlineExceeded
	}
	return nil
}
