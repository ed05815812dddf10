package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file keeps the replies of all connections together within the server's memory. The package
// documentation has the rules, and backpressure.go limits the replies of a single connection.
//
// For example, 150 clients run a script that pops 1 MB through a router that has 16 MB to spare:
//
//	EVAL ...   lease 16 KiB    ─▶ the leader runs the script on copies, and rejects it: 1 MB needed
//	                              the call waits in the server's queue for memory, holding nothing
//	EVAL ...   lease 1 MB      ─▶ the leader runs it again and commits it

// memoryState describes the memory that a call needs for its reply.
type memoryState struct {
	// need is the number of bytes to reserve before each attempt. It is 0 until a reply has not fit.
	need int
	// shortages counts the attempts whose replies have not fit.
	shortages int
	// isReserved is set from the end of AwaitMemory until the end of the next attempt.
	isReserved bool
	since      time.Time     // when the current wait began
	waited     time.Duration // total of the earlier waits, here or on a node
}

// inDoubtPoll is how long a write that is in doubt waits for memory before it makes another attempt.
// An earlier attempt may still take effect, and its reply is stored for only a few seconds.
const inDoubtPoll = time.Second

// maxShortages ends a call whose reply never fits, for example because it grows between attempts. If
// the memory is granted at once, no time limit would. It is well above the number of attempts that a
// write in doubt makes during its wait.
const maxShortages = 4 * int(budget.MaxWait/inDoubtPoll)

// errReplyNeverFits is the reply after maxShortages attempts. It must not be modified.
var errReplyNeverFits = wire.NewError(wire.Busy,
	"the request was not executed because its reply kept exceeding the memory reserved for it; try again")

// MayDiscard reports whether the driver may discard a reply of the given size, because the call can
// be repeated. The driver then reports forward.Shortage as the result.
func (c *Call) MayDiscard(bytes int) bool {
	switch {
	case c.mayWrite(), bytes <= budget.Prompt*len(c.Members):
		return false
	case c.AsJob:
		// Later writes of the stream have been executed if the partition has stored the reply. The
		// size shows that it has not, unless it includes reports.
		return bytes > request.MaxStreamedReplyBytes && !c.WantsUsedKeys && !c.WantsScriptCalls
	}
	return true
}

// MustDiscard reports whether the driver must discard a reply of the given size even if it has the
// memory, because the reply exceeds the call's share of the connection's budget. The node has already
// applied that share to a call that is declared read-only.
func (c *Call) MustDiscard(bytes int) bool {
	share := c.replyShare()
	return !c.ReadOnly && share > 0 && bytes > share && c.MayDiscard(bytes)
}

// mayWrite reports whether the call may modify data. A read that has been split from a bundle does
// not, although it has the bundle's contents.writes.
func (c *Call) mayWrite() bool { return c.contents.writes != 0 && !c.ReadOnly }

// needsLease reports whether the reply may be large, and might have to be kept.
func (c *Call) needsLease() bool {
	return (c.mayWrite() || c.AsJob) && !c.contents.onlyShortWrites
}

// MayHaveWritten reports whether an earlier attempt may have modified data.
func (c *Call) MayHaveWritten() bool { return c.attempts.isInDoubt && c.mayWrite() }

// leaseOf returns the size of the largest reply that the node may produce for the next attempt of a
// call that is not read-only, or 0 if there is no limit.
func (p *Pipeline) leaseOf(c *Call) int {
	// The coordinator may have no replica in which to look for the reply to an earlier attempt.
	if !c.needsLease() || (c.ToCoordinator && c.MayHaveWritten()) {
		return 0
	}
	// Other partitions do not wait for a write such as LTRIM, so it must not be rejected (guarantee 5).
	if c.scope >= 0 && c.Form == forward.Single && c.mayWrite() && !c.Commands[0].ReturnsData() {
		return 0
	}
	lease := max(p.env.SpareBytes(), budget.Prompt) * len(c.Members)
	if c.memory.isReserved {
		// Allow a small overdraft, or a reply that is still growing would be rejected again.
		lease = max(lease, c.memory.need+c.memory.need/8)
	}
	return lease
}

// recordShortage handles a result with NeededBytes, and arranges the next attempt.
func (p *Pipeline) recordShortage(c *Call) {
	c.memory.shortages++
	if c.memory.shortages >= maxShortages {
		p.fail(c, errReplyNeverFits)
		return
	}
	c.memory.need = c.Result.NeededBytes
	p.order.hasRejection = true
	if c.allowance.share > 0 && !c.allowance.hasTurn && !c.MayHaveWritten() {
		p.emit(AwaitTurn, c, awaitingTurn)
		return
	}
	p.renewDeadline(c)
	p.begin(c)
}

// awaitMemory emits AwaitMemory if the call has to reserve memory for its next attempt, and reports
// whether it has done so.
func (p *Pipeline) awaitMemory(c *Call) bool {
	m := &c.memory
	c.Need = m.need
	// Leases have not kept the replies within the limit, so even a lease that is free must wait.
	if m.need == 0 && c.needsLease() && !c.attempts.isInDoubt && p.env.IsOverdrawn() {
		c.Need = budget.Prompt + 1
	}
	if c.Need == 0 {
		return false
	}
	m.since = p.now
	wait := budget.MaxWait - m.waited
	if c.MayHaveWritten() {
		wait = min(wait, inDoubtPoll)
		// The call keeps its idempotency key, so no later key of its session can be acknowledged.
		p.shared.sessions.retire(c.attempts.key.session)
	}
	c.WaitUntil = p.now.Add(wait)
	p.emit(AwaitMemory, c, awaitingMemory)
	return true
}

// endWait continues with a call whose AwaitMemory has ended.
func (p *Pipeline) endWait(c *Call) {
	hasTimeLeft := p.recordWait(c, p.now.Sub(c.memory.since))
	isPollDue := c.MayHaveWritten() && hasTimeLeft && !p.now.Before(c.WaitUntil)
	c.memory.isReserved = !c.Result.IsFailure()
	switch err := p.interruption(c); {
	case err != nil:
		p.fail(c, err)
	case c.memory.isReserved, isPollDue:
		p.attemptNow(c)
		p.sendSuccessors(c)
	default:
		c.explainFailure()
		p.finish(c)
	}
}

// recordWait records that a call has waited for memory, which does not count toward
// request-timeout. It reports whether the call may wait any longer.
func (p *Pipeline) recordWait(c *Call, waited time.Duration) (hasTimeLeft bool) {
	c.memory.waited += waited
	hasTimeLeft = c.memory.waited < budget.MaxWait
	if hasTimeLeft {
		c.setDeadline(c.Deadline.Add(waited))
	}
	return hasTimeLeft
}

// isShortage reports whether the call has to be sent again once there is memory for its reply.
func (c *Call) isShortage() bool { return c.Result.NeededBytes > 0 && !c.maySplit() }
