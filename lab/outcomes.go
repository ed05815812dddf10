package lab

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates how a person's operations end. Every result gets a mark on the person's lane.
// It also gets a sentence, unless it is a routine result of a repeating step, which a summary covers.

// repetition tracks a step that performs its operation several times.
type repetition struct {
	span      *Span
	completed int
	succeeded int
	maxWaitMs float64
	last      Answer // the latest result
	lastRead  string // the latest result's complete value, if the step reads
	slow      bool   // whether the latest reply was slow; see narrateLatency
}

// noticeableMs is the wait from which a repeating step's reply gets a sentence.
const noticeableMs = 300

// onReturn handles the end of an operation.
func (t *narrator) onReturn(p *person, e world.Return) {
	op := lincheck.Op(e)
	a := Answer{Who: p.name, Do: p.step.Do, Ms: roundMs(t.now - p.began)}
	a.Result, a.Value = t.result(p, op)
	t.recordReturn(p, op, &a)
	p.waiting = false
	p.ended = t.now
	if p.hidden {
		return
	}
	t.story.Answers = append(t.story.Answers, a)
	r := p.repetition
	if r == nil {
		t.narrateOutcome(p, a)
		return
	}
	// A result is news if it is the first one of a read or the first failure, or if it differs from the
	// previous result in anything other than the total of a counter.
	isNews := a.Result != r.last.Result || a.Old != r.last.Old || op.Got != r.lastRead
	if r.completed == 0 {
		isNews = !p.writes() || !a.Result.succeeded()
	}
	r.completed++
	if a.Result.succeeded() {
		r.succeeded++
	}
	r.maxWaitMs = max(r.maxWaitMs, a.Ms)
	r.last = a
	r.lastRead = op.Got
	isLast := r.completed == p.step.Times
	switch {
	case isNews:
		t.narrateOutcome(p, a)
	case a.Ms > noticeableMs && a.Result.succeeded():
		t.markResult(p, a, false)
		t.stepAt(.5, "odd", "", "%s had to wait **%.1f seconds** for this reply.", p.name, a.Ms/1000)
	default:
		t.markResult(p, a, !isLast)
	}
	if t.order.Measure == lastWait {
		t.narrateLatency(p, a.Ms, isLast)
	}
	if isLast {
		t.endRepetition(p)
	}
}

// endRepetition summarizes p's repeating step, if there is one.
func (t *narrator) endRepetition(p *person) {
	r := p.repetition
	if r == nil {
		return
	}
	p.repetition = nil
	t.endSpan(r.span)
	if r.completed == 0 {
		return
	}
	count := fmt.Sprintf("%d of %s's %d", r.succeeded, p.name, p.step.Times)
	if r.succeeded == p.step.Times {
		count = fmt.Sprintf("All %d of %s's", r.succeeded, p.name)
	}
	t.stepAt(1, "", "", "%s requests have succeeded. The last result was **%s**, and the longest wait was **%s**.",
		count, escape(r.last.Value), seconds(r.maxWaitMs))
}

// narrateLatency narrates the last reply of a repeating step, and each reply with which its requests
// become slow or fast again.
func (t *narrator) narrateLatency(p *person, ms float64, isLast bool) {
	slow := ms >= slowMs
	tone := choose(slow, "bad", "good")
	switch {
	case isLast:
		t.stepAt(.5, tone, "", "The last reply took **%s**.", seconds(ms))
	case slow != p.repetition.slow:
		t.markAt(.7, p.lane, "reply", seconds(ms), false)
		t.stepAt(.5, tone, "", "This time, %s waits **%s**.", p.name, seconds(ms))
	}
	p.repetition.slow = slow
}

// markResult shows the result of an operation on p's lane.
func (t *narrator) markResult(p *person, a Answer, minor bool) {
	isOdd := a.Old || a.Foreign || !a.Result.succeeded()
	t.markAt(.6, p.lane, choose(isOdd, "odd", "reply"), a.Value, minor)
}

// narrateOutcome narrates the result of an operation.
func (t *narrator) narrateOutcome(p *person, a Answer) {
	t.markResult(p, a, false)
	say := func(tone, code, format string, args ...any) { t.stepAt(.5, tone, code, format, args...) }
	who := p.name
	value := escape(a.Value)
	switch {
	case a.Result == Unknown:
		say("odd", "client.ErrUnknownOutcome", "The app gives up, and tells %s that the outcome is **unknown**.", who)
	case a.Result == Failed:
		say("odd", "client", "The app gives up, and tells %s that the request has **failed**.", who)
	case a.Result == Invalid:
		say("odd", "client.Error", "%s's app receives an error: **%s**. Nothing has changed.", who, value)
	case a.Result == Rejected && a.Do == "lock":
		say("odd", "", "%s **does not get the lock**, because it is already taken.", who)
	case a.Result == Rejected:
		say("odd", "command.PutOp", "%s's app is told that the write was **rejected**.", who)
	case a.Do == "lock":
		say("", "", "%s **acquires the lock**.", who)
	case p.writes():
		say("", "", "%s's app receives the reply: **%s**.", who, value)
	case a.Foreign:
		say("bad", "", "%s sees **%s**. No client ever wrote that value.", who, value)
	case a.Old && a.Result == Missing && p.step.Level.Linearizes():
		say("bad", "", "%s sees **%s**. The saved data is missing.", who, value)
	case a.Old && a.Result == Missing:
		say("odd", "", "%s sees **%s**. The node that replied does not have the saved data.", who, value)
	case a.Old:
		say("odd", "", "%s sees **%s**, which is a stale value.", who, value)
	case a.Result == Missing && t.order.Nothing == "":
		say("", "", "%s sees **%s**. The key has no value.", who, value)
	default:
		say("", "", "%s sees **%s**.", who, value)
	}
}

// onSkipped narrates that p leaves out operations after failing to get a lock.
func (t *narrator) onSkipped(p *person, count int) {
	t.endRepetition(p)
	p.remaining = 0
	t.stepAt(1.1, "odd", "", "Without the lock, %s's app **skips** its %s.", p.name, remainingOperations(count))
}

// narrateUnfinished narrates the operations that have no result when the run ends.
func (t *narrator) narrateUnfinished(p *person) {
	if p.waiting && !p.hidden {
		a := Answer{Who: p.name, Do: p.step.Do, Result: Pending, Value: "no reply", Ms: roundMs(t.now - p.began)}
		t.story.Answers = append(t.story.Answers, a)
		t.markAt(0, p.lane, "timeout", a.Value, false)
		t.step("bad", "", "%s is still waiting. **No reply arrives** before the run ends.", p.name)
	}
	t.endRepetition(p)
	if p.remaining > 0 {
		t.stepAt(1.1, "odd", "", "The run ends before %s's app can start its %s.",
			p.name, remainingOperations(p.remaining))
	}
}

func remainingOperations(count int) string {
	return choose(count == 1, "remaining operation", fmt.Sprintf("%d remaining operations", count))
}
