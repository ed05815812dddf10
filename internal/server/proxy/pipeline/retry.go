package pipeline

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file decides what to do about a failed attempt. Package retry, which the Go client also uses,
// determines whether another attempt is safe and how long to pause before it.
//
// A call is retried until its deadline, which is request-timeout after it reached the head of its
// queue. There are three exceptions. A blocking command is retried for as long as its client is
// waiting. A wait for memory, here or on a node, has its own limit (memory.go). And as in Redis, a
// call that is delayed by a bulk job waits for it rather than failing (docs/design/scripts.md).

// Retry tells the driver where to send an attempt that follows a failure.
type Retry struct {
	// Number counts the consecutive attempts that have followed a pause. It is 0 for a first attempt,
	// and for one that resends the call immediately.
	Number int
	// AtLeader is set once a replica has rejected the call. Later attempts must go to the leader,
	// even if the call is a read that any replica could serve.
	AtLeader bool
	// Leader is the address to which a node has redirected the call, if any.
	Leader string
}

// A remedy is the reaction to the result of an attempt.
type remedy uint8

const (
	accept          remedy = iota // the result is final
	resendInOrder                 // the attempt may have failed only because its predecessor did
	resendElsewhere               // the call needs the coordinator, or should not have gone there
	probeLeaders                  // the leaders of the keys must be asked about blocked clients first
	awaitHandover                 // a blocked client must be served first
	reserveMemory                 // the reply did not fit
	backOff                       // the cluster may be able to execute the call after a pause
)

// remedyFor returns the remedy for the result of c's latest attempt. For example, WRONGTYPE is
// accepted, whereas NOT_LEADER is retried.
func (p *Pipeline) remedyFor(c *Call) remedy {
	r := &c.Result
	isBundle := c.Form == forward.Bundle
	// The coordinator cannot check for blocked clients on keys that it does not lead.
	isUnchecked := r.Reason == wire.HandoverElsewhere
	switch {
	case r.IsSettled():
		return accept
	case c.isShortage():
		return reserveMemory
	case c.Delegated, r.NeededBytes > 0:
		return accept
	case r.Status == wire.NeedsCoordinator && !c.ToCoordinator, isUnchecked && c.coordinator.isDetour:
		return resendElsewhere
	case isUnchecked && !isBundle:
		return probeLeaders
	// Any other rejection of a call in a stream may be due to its predecessor, but the size is the
	// call's own.
	case c.After.Sequence != 0 && r.Status == wire.TooLarge && !isBundle && !c.attempts.isInDoubt:
		return accept
	case c.After.Sequence != 0:
		return resendInOrder
	case c.isRejectedForHandover():
		return awaitHandover
	case p.isRetriable(c):
		return backOff
	}
	return accept
}

// isRetriable reports whether another attempt is safe, and could have a different result.
func (p *Pipeline) isRetriable(c *Call) bool {
	r := &c.Result
	hasKey := c.Key.Sequence != 0
	properties := retry.Request{Writes: !c.ReadOnly, Numbered: hasKey, OwnsSession: hasKey}
	if r.Status == wire.Timeout || r.Outcome == retry.TimedOutSent {
		isSafe := properties.Idempotent() || !c.attempts.isInDoubt
		return isSafe && (c.Blocks || p.extraWait(c) > 0)
	}
	state := retry.State{Outcome: r.Outcome, Status: r.Status, MayHaveExecuted: c.attempts.isInDoubt}
	return state.Retriable(properties, true)
}

// connectPauses bounds the pause after an attempt that found no connection to its node. Such an
// attempt causes no traffic, and a short pause makes for a quick failover. It must not be modified.
var connectPauses = backoff.Bounds{First: time.Millisecond, Last: 32 * time.Millisecond}

// budgetPause returns the pause of a write whose reply the partition had no space to store. usual is
// the pause that other rejections would get, and took is the duration of the attempt.
//
// Other clients compete for that space, so the pause does not keep growing, or the write would starve.
// However, the node has executed the write in vain, and only a few of the attempts that are in flight
// together can succeed. A pause of several round trips keeps most of a crowd off the node.
func budgetPause(usual, took time.Duration, random uint64) time.Duration {
	const maxUsual, roundTrips, maxPause = 20 * time.Millisecond, 8, time.Second
	usual = min(usual, backoff.Jitter(maxUsual, random))
	return max(usual, backoff.Jitter(min(roundTrips*took, maxPause), random))
}

// backOff schedules the next attempt of a call that has failed.
func (p *Pipeline) backOff(c *Call) {
	r := &c.Result
	a := &c.attempts
	a.policy.Outcome = r.Outcome
	a.policy.Status = r.Status
	random := p.shared.Random()
	next := a.policy.Next(r.Leader != "", r.RetryAfter, random)
	if !next.Again {
		p.accept(c)
		return
	}
	if r.Status == wire.Unavailable || r.Status == wire.Busy || r.Status == wire.NoReplicas {
		a.rejection = wire.NewError(r.Status, r.Text)
	}
	a.hasNoKey = next.Renew == retry.Plain || a.hasNoKey
	c.Retry.AtLeader = a.policy.AtLeader
	c.Retry.Leader = r.Leader
	switch {
	case r.Outcome != retry.Replied:
		next.Wait = a.connectPause.NextJittered(connectPauses, random)
	case r.Reason == wire.ReplyBudget:
		next.Wait = budgetPause(next.Wait, p.now.Sub(a.sentAt), random)
	}
	if r.Reason == wire.NoMemory || r.Reason == wire.ReplyBudget { // the node is short of memory
		p.recordWait(c, p.now.Sub(a.sentAt)+next.Wait)
	}
	p.extendForBulkJob(c)
	switch {
	case !p.hasTimeForAttempt(c):
		p.giveUp(c)
	case next.Wait == 0:
		p.retry(c)
	default:
		p.pause(c, p.now.Add(next.Wait))
	}
}

// retry makes the next attempt of a call after its pause, unless it is too late for that.
func (p *Pipeline) retry(c *Call) {
	p.extendForBulkJob(c)
	switch err := p.interruption(c); {
	case err != nil:
		p.fail(c, err)
	case !p.hasTimeForAttempt(c):
		p.giveUp(c)
	default:
		c.Retry.Number++
		if !c.Delegated {
			p.relocate(c)
			p.chooseNode(c, false)
		}
		p.attemptAlone(c)
	}
}

// interruption returns the error for a call that must make no further attempt, or nil.
func (p *Pipeline) interruption(c *Call) *wire.Error {
	switch {
	case p.client.Closed.Load():
		return errCanceled
	case p.env.MayRetry(c):
		return nil
	case c.Blocks:
		return errTimeout
	}
	return errCanceled
}

// relocate updates a call's partition, because a split may have moved its first key since the call
// was made. Otherwise the leader of the old partition would be asked again and again.
func (p *Pipeline) relocate(c *Call) {
	r := request.Request{Checks: c.Checks, Commands: c.Commands}
	r.Database = c.Caller.Database
	if partition, _ := r.Locate(p.env.Slots()); partition != AnyPartition {
		c.Partition = partition
	}
}

// hasTimeForAttempt reports whether the call's deadline allows another attempt. A write that has
// definitely not been executed needs a margin. If the deadline interrupted its next attempt, a
// definite failure would turn into an unknown outcome.
func (p *Pipeline) hasTimeForAttempt(c *Call) bool {
	left := c.Deadline.Sub(p.now)
	if c.ReadOnly || c.attempts.isInDoubt {
		return left > 0
	}
	timeout := p.env.Timeout()
	var rejectedAfter time.Duration
	switch r := &c.Result; {
	// An interrupted attempt could pop a large element that no client ever receives.
	case r.Reason == wire.ReplyBudget:
		return left > timeout/4
	// The next attempt may take as long, for example if it waits for the same lock. That does not
	// matter during a bulk job, because the attempt's timeout will be extended.
	case r.Status == wire.Unavailable && c.phase == replied && p.extraWait(c) == 0:
		rejectedAfter = p.now.Sub(c.attempts.sentAt)
	}
	return left > retry.TimeForReply(timeout, rejectedAfter)
}

// giveUp accepts the latest failure of a call that has no time for another attempt. A blocking
// command does not return before its own timeout, however.
func (p *Pipeline) giveUp(c *Call) {
	if c.Blocks && p.now.Before(c.Deadline) {
		p.pause(c, c.Deadline)
		return
	}
	p.accept(c)
}

// pause makes a call wait until the given time, or until its deadline if that is earlier.
func (p *Pipeline) pause(c *Call, until time.Time) {
	c.phase = pausing
	c.attempts.resumeAt = until
	p.paused = append(p.paused, c)
}

func (c *Call) pauseEnd() time.Time {
	if c.Deadline.Before(c.attempts.resumeAt) {
		return c.Deadline
	}
	return c.attempts.resumeAt
}

// Deadline returns the time at which the driver must call Tick, or the zero Time if no call is
// pausing. A call that is pausing stays pending until Tick is called.
func (p *Pipeline) Deadline() (earliest time.Time) {
	for _, c := range p.paused {
		if end := c.pauseEnd(); earliest.IsZero() || end.Before(earliest) {
			earliest = end
		}
	}
	return earliest
}

// Tick reports that time has passed. It resumes the calls whose pauses are over, or all of them if
// the connection is closed.
func (p *Pipeline) Tick(now time.Time) {
	p.now = now
	var due []*Call
	p.paused = slices.DeleteFunc(p.paused, func(c *Call) bool {
		isDue := !c.pauseEnd().After(now) || p.client.Closed.Load()
		if isDue {
			due = append(due, c)
		}
		return isDue
	})
	for _, c := range due {
		if c.isRejectedForHandover() {
			p.begin(c)
		} else {
			p.retry(c)
		}
	}
	p.startHeads()
}

// StopWaiting reports that the client no longer waits for its blocking command. The pending attempt
// is retried only until deadline, if that is earlier than the command's own timeout.
func (p *Pipeline) StopWaiting(deadline time.Time) {
	if c := p.blocked; c != nil && deadline.Before(c.Deadline) {
		c.setDeadline(deadline)
	}
}

// extraWait returns the additional time that a call may take because of a bulk job.
func (p *Pipeline) extraWait(c *Call) time.Duration {
	if c.scope == native || (c.Blocks && p.client.HungUp.Load()) {
		return 0
	}
	return p.env.BulkWait(c.Result.Reason == wire.KeyReserved)
}

// extendForBulkJob gives a call another request-timeout if it is running out of time because of a
// bulk job. It does so until the first deadline has been exceeded by more than extraWait.
func (p *Pipeline) extendForBulkJob(c *Call) {
	timeout := p.env.Timeout()
	if c.Deadline.Sub(p.now) > timeout/2 {
		return
	}
	if extra := p.extraWait(c); extra > 0 && p.now.Sub(c.attempts.firstDeadline) <= extra {
		c.Deadline = p.now.Add(timeout)
	}
}

// renewScriptDeadline resets a script's deadline if the node allowed the attempt to run far beyond
// it, as it does for a bulk job. Otherwise there would be no time left for a retry, and any leader
// change during a bulk job would result in an unknown outcome.
func (p *Pipeline) renewScriptDeadline(c *Call) {
	timeout := p.env.Timeout()
	hasStarted := !c.attempts.firstDeadline.IsZero()
	if c.contents.hasScript && hasStarted && c.Retry.Number == 0 && p.now.Sub(c.Deadline) > timeout/2 {
		c.setDeadline(p.now.Add(timeout))
	}
}

// Errors for calls that end without a result from a node. They must not be modified.
var (
	errTimeout  = wire.NewError(wire.Timeout, wire.Timeout.Description())
	errCanceled = wire.NewError(wire.ShuttingDown, wire.ShuttingDown.Description())
)

// explainFailure turns the result of a call's last attempt into a result for the call as a whole.
func (c *Call) explainFailure() {
	r := &c.Result
	switch {
	case r.IsSettled(), c.Delegated:
	case c.attempts.isInDoubt:
		*r = forward.Failure(wire.UnknownOutcome, wire.UnknownText(c.whyInDoubt()))
	case r.Status == wire.NotLeader, r.Status == wire.WrongEpoch:
		err := NoStableLeader(c.Partition, c.ToCoordinator)
		*r = forward.Failure(err.Status, err.Text)
	// Nothing was executed, and the earlier rejection says why.
	case r.Status == wire.Timeout && c.attempts.rejection != nil:
		*r = forward.Failure(c.attempts.rejection.Status, c.attempts.rejection.Text)
	}
}

// whyInDoubt explains an unknown outcome. The text of a rejection would be misleading, because it
// claims that nothing was executed.
func (c *Call) whyInDoubt() string {
	r := &c.Result
	switch {
	case r.Effect == wire.MaybeExecuted && r.Status != wire.SessionExpired:
		return r.Text
	case r.Outcome != retry.LostUnsent:
		return "the cluster did not respond"
	case c.ToCoordinator:
		return "one of its partitions, or partition 0, was unavailable until the deadline"
	}
	return partitionName(c.Partition) + " was unavailable until the deadline"
}

// NoStableLeader returns the error for a request that is still being redirected when its time is up.
// The redirect cannot be passed on, because a proxy's client sees only one server.
func NoStableLeader(partition int, toCoordinator bool) *wire.Error {
	if toCoordinator {
		partition = 0
	}
	return wire.NewError(wire.Unavailable,
		partitionName(partition)+" has no stable leader; nothing was executed, try again")
}

func partitionName(partition int) string {
	if partition == AnyPartition {
		return "the partition"
	}
	return fmt.Sprint("partition ", partition)
}
