package nodeclient

import (
	"context"
	"time"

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
