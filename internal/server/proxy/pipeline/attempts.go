package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file takes a call from the head of its queue to its result. start and begin prepare an
// attempt, and attempt asks the driver to make it. Receive then passes the result to conclude, which
// either finishes the call or arranges another attempt (retry.go).

// attempts records the history of a call's attempts.
type attempts struct {
	count  int
	sentAt time.Time // when the latest attempt began
	key    writeKey
	// isInDoubt is set if the call may write and the outcome of some attempt is unknown, for example
	// because the connection was lost. The call must then keep its idempotency key, and only a settled
	// result can say whether it took effect.
	isInDoubt bool
	// hasNoKey is set once the cluster has rejected so many sessions that the call goes without one.
	hasNoKey bool

	avoidsFollower   bool // see prefersLeader
	isSlowToCompile  bool
	needsPreparation bool // the next attempt must be preceded by the action Prepare

	// firstDeadline is the call's deadline before any extension for a bulk job.
	firstDeadline time.Time
	resumeAt      time.Time // the end of the current pause
	policy        retry.State
	connectPause  backoff.Pause
	// rejection is the latest failure that explains why the call has to be retried.
	rejection *wire.Error
}

// start is called when a call reaches the head of its queue. It sends the call, unless that has
// already happened as part of a stream. If the call already has a result, start acts on it.
//
// request-timeout begins at this point, so time spent behind the connection's earlier requests does
// not count. The driver applies the same rule to an attempt that is in flight.
func (p *Pipeline) start(c *Call) {
	if c.attempts.firstDeadline.IsZero() {
		// A blocking command is retried for as long as its client is waiting.
		deadline := p.now.Add(p.env.Timeout())
		if c.Deadline.After(deadline) && !p.client.HungUp.Load() {
			deadline = c.Deadline
		}
		c.setDeadline(deadline)
	}
	switch {
	case c.phase == replied:
		p.conclude(c)
	case c.phase != unsent:
	case c.skipped:
		p.fail(c, request.ErrSkipped)
	default:
		p.requireSessionIndex(c)
		p.begin(c)
	}
}

func (c *Call) setDeadline(deadline time.Time) {
	c.Deadline = deadline
	c.attempts.firstDeadline = deadline
}

// begin starts an attempt for the call at the head of a queue, and sends the rest of its stream
// behind it. If the call has to wait for something first, begin is called again afterward.
func (p *Pipeline) begin(c *Call) {
	switch {
	case p.client.Closed.Load():
		p.fail(c, errCanceled)
		return
	case p.needsTurn(c):
		p.emit(AwaitTurn, c, awaitingTurn)
		return
	case c.attempts.needsPreparation:
		c.attempts.needsPreparation = false
		p.emit(Prepare, c, preparing)
		return
	}
	c.Retry.Number = 0
	if !c.Delegated {
		p.planStream(c)
	}
	p.attemptAlone(c)
	p.sendSuccessors(c)
}

// planStream chooses the node and the form for the head of a queue, based on the calls behind it.
func (p *Pipeline) planStream(c *Call) {
	isNewRead := c.contents.serial && c.contents.writes == 0 && c.attempts.count == 0
	if isNewRead && !c.link.next.continuesStream() {
		c.stream.isEligible = false // no successor depends on a stored reply
	}
	detours := c.mayDetour() && p.changesDestinationOften(c)
	p.chooseNode(c, detours)
	// If the previous script was part of a stream, expect that more scripts will follow this one too.
	expectsPrograms := c.isProgram() && c.mayStream() && p.streams.hadPrograms
	isSerialBundle := c.contents.serial && c.stream.isEligible && c.Form == forward.Bundle
	if detours || p.hasStreamSuccessor(c) || expectsPrograms || isSerialBundle {
		p.chooseJobOrDirect(c)
	}
	if c.attempts.count > 0 {
		p.streams.shorten()
	}
}

// attemptAlone makes an attempt that names no predecessor, once the call has the memory that it needs.
func (p *Pipeline) attemptAlone(c *Call) {
	if !p.awaitMemory(c) {
		p.attemptNow(c)
	}
}

// attemptNow is like attemptAlone, but does not wait.
func (p *Pipeline) attemptNow(c *Call) {
	c.After = forward.Predecessor{}
	c.Key = forward.Key{}
	c.stream.depth = 0
	if !c.ReadOnly && !c.Delegated && !c.attempts.hasNoKey {
		p.assignKey(c, writeKey{})
	}
	p.attempt(c)
}

// attempt sets the options that depend on the earlier attempts, and emits the next one.
func (p *Pipeline) attempt(c *Call) {
	a := &c.attempts
	a.count++
	a.sentAt = p.now
	c.Probe = c.Blocks && !a.isInDoubt
	c.MayBeRetry = c.Partition == AnyPartition && a.isInDoubt
	c.Timeout = p.attemptTimeout(c)
	p.setReplyLimit(c)
	c.setHandover(p.now)
	switch {
	case c.Delegated:
		p.emit(Run, c, sent)
	case p.isForThisNode(c):
		p.emit(Execute, c, sent)
	default:
		p.emit(Send, c, sent)
	}
}

// attemptTimeout returns the time limit to send with an attempt, or 0 if it needs none.
func (p *Pipeline) attemptTimeout(c *Call) time.Duration {
	// The node can give a definite answer only if it knows how little time is left.
	if c.Retry.Number > 0 {
		return min(c.Deadline.Sub(p.now), p.env.Timeout())
	}
	// The node is not notified if the client disconnects, so only a time limit can stop a script
	// or a search that never finishes.
	isOpenEnded := c.isProgram() || c.contents.hasScript
	if isOpenEnded || (!c.Delegated && c.Commands[0].Spec.Kind == command.KindEngine) {
		return p.env.Timeout()
	}
	return 0
}

// isForThisNode reports whether this server's own engine should execute the next attempt. The engine
// receives exactly the call that a remote node would, including its idempotency key and predecessor,
// so a later attempt can safely go to any other node.
func (p *Pipeline) isForThisNode(c *Call) bool {
	hasFailed := c.Retry.Number > 0
	switch {
	// The engine puts no time limit on these commands, so only a remote attempt can time out.
	case c.contents.kind == keylessCall:
		return false
	case c.ToCoordinator:
		return p.env.Leads(0)
	case c.Partition == AnyPartition:
		// The script starts at the leader of partition 0, which redirects it if its first key is
		// elsewhere.
		return c.Retry.Leader == "" && p.env.Leads(0)
	case c.SpansPartitions && c.ForWatch:
		return false // the driver asks each key's own leader
	// Another node is no help if memory is short, because the reply has to fit here too.
	case c.SpansPartitions && (!hasFailed || c.Result.Reason == wire.NoMemory):
		return p.env.IsMember() // any member can execute a cross-partition read
	}
	mayUseFollower := !hasFailed && !c.attempts.avoidsFollower && c.SuitsFollower()
	return p.env.Leads(c.Partition) || (mayUseFollower && p.env.Follows(c.Partition))
}

// SuitsFollower reports whether a follower on this node may serve the call, after confirming with
// the leader that it is up to date (docs/design/reads.md). That excludes WATCH, because only the
// leader can assign a version to a key that does not exist. It also excludes the weak consistency
// levels, for which the driver picks a replica.
func (c *Call) SuitsFollower() bool {
	return c.ReadOnly && !c.ForWatch && !c.ToCoordinator && c.contents.onePartition && c.contents.level <= wire.Lease
}

// Receive reports that an attempt has ended. The driver has stored its result in c.Result.
//
// Only the call at the head of a queue may act on its result. A call further back in a stream either
// keeps its result until it reaches the head, or is resent behind a newer attempt of its predecessor.
func (p *Pipeline) Receive(now time.Time, c *Call) {
	p.now = now
	c.phase = replied
	c.memory.isReserved = false
	p.shared.sessions.release(&c.stream.prevKey)
	if c.Result.IsSettled() {
		c.attempts.isInDoubt = false
	} else if !c.Delegated {
		p.recordFailure(c)
	}
	if c.link.prev == nil {
		p.conclude(c)
	} else if p.sendBehindPredecessor(c) {
		p.sendSuccessors(c)
	}
	p.startHeads()
}

// recordFailure updates a call's state after an attempt that did not settle it.
func (p *Pipeline) recordFailure(c *Call) {
	a := &c.attempts
	switch r := &c.Result; {
	// The node cannot vouch for earlier attempts, but it has not executed this one.
	case r.Status == wire.SessionExpired:
		p.shared.sessions.retire(a.key.session)
	case r.Effect == wire.MaybeExecuted && !c.ReadOnly:
		a.isInDoubt = true
	}
	// Release the unused key, because holding it would delay the acknowledgment of later writes.
	if !a.isInDoubt {
		p.shared.sessions.release(&a.key)
	}
	p.recordCoordinatorFailure(c)
	p.renewScriptDeadline(c)
}

// conclude acts on the result of the call at the head of a queue.
func (p *Pipeline) conclude(c *Call) {
	switch remedy := p.remedyFor(c); {
	// Even a final rejection is replaced, because only ErrSkipped stops the calls behind this one.
	case c.skipped && !c.Result.IsSettled():
		p.fail(c, request.ErrSkipped)
	case remedy == accept:
		p.accept(c)
	case remedy == backOff:
		p.backOff(c)
	case remedy == reserveMemory:
		p.recordShortage(c)
	case remedy == awaitHandover:
		p.pauseForHandover(c)
	case remedy == probeLeaders:
		c.probeBeforeAttempt()
		p.begin(c)
	case remedy == resendInOrder && !p.now.Before(c.Deadline):
		p.fail(c, errTimeout)
	default:
		p.begin(c)
	}
}

// accept treats the result of the latest attempt as final for the call in its current form. The call
// finishes, unless it can still succeed in a different form.
func (p *Pipeline) accept(c *Call) {
	c.explainFailure()
	r := &c.Result
	switch {
	case r.Reason == wire.MissingScript && c.Form == forward.Single && !c.Delegated && p.supplyScript(c):
		// The EVAL needs a new idempotency key, because the error is stored under the old one.
		p.shared.sessions.release(&c.attempts.key)
		c.phase = unsent
		p.start(c)
	case c.isRejectedBundle():
		p.unbundle(c)
	case c.needsTurnForReply():
		p.emit(AwaitTurn, c, awaitingTurn)
	// The log has rejected a message, for example because the disk is full. The driver can publish it
	// without the log, now that the earlier writes have finished.
	case c.contents.kind == messageCall && !c.Delegated && !r.IsSettled() && !IsTransient(r.Status):
		c.Delegated = true
		c.Form = forward.Single
		p.begin(c)
	default:
		p.finish(c)
	}
}

// fail finishes a call with an error that says that nothing was executed. If an earlier attempt may
// have been executed, that claim could be false, so the client receives an unknown outcome instead.
func (p *Pipeline) fail(c *Call, err *wire.Error) {
	c.Result = forward.Failure(err.Status, err.Text)
	c.explainFailure()
	p.finish(c)
}

// finish delivers a call's result, and lets the next call in its queue proceed.
func (p *Pipeline) finish(c *Call) {
	if p.blocked == c {
		p.blocked = nil
	}
	p.recordSessionIndex(c)
	p.skipSuccessors(c)
	p.leaveStream(c)
	p.unload(c)
	p.dequeue(c)
	p.emit(Deliver, c, finished)
}
