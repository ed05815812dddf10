package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// lastRefusal lets a call whose partition stays unavailable end with that refusal. Otherwise the deadline
// could cut off the last attempt, and the caller would get a timeout or an unknown outcome without a reason.
type lastRefusal struct {
	deadline time.Time // zero: none
	timeout  time.Duration
	sentAt   time.Time // of the last attempt

	// Of the last attempt. status is OK unless that was refused for lack of a leader or of replicas, or as busy.
	status wire.Status
	text   string
	took   time.Duration
}

// newLastRefusal is called after the first attempt. bounded is true if the deadline of ctx is the caller's.
func (c *Client) newLastRefusal(ctx context.Context, cl *call, bounded bool) lastRefusal {
	r := lastRefusal{timeout: c.opts.Timeout}
	if bounded {
		r.timeout = time.Duration(cl.req.DeadlineMs) * time.Millisecond
	}
	r.deadline, _ = ctx.Deadline()
	r.sentAt = r.deadline.Add(-r.timeout)
	return r
}

// note records the outcome of an attempt.
func (r *lastRefusal) note(cl *call) {
	r.status = wire.OK
	r.text = cl.text
	r.took = 0
	switch {
	case cl.try.Outcome != retry.Replied, r.deadline.IsZero():
	case cl.try.Status == wire.Unavailable:
		r.status = wire.Unavailable
		r.took = time.Since(r.sentAt) // the next attempt may wait as long, for example for the same lock
	case cl.try.Status == wire.NotLeader, cl.try.Status == wire.Busy, cl.try.Status == wire.NoReplicas:
		r.status = cl.try.Status
	}
}

// beginAttempt reports whether there is time for another attempt.
func (r *lastRefusal) beginAttempt(cl *call) bool {
	r.sentAt = time.Now()
	if r.status == wire.OK || cl.try.MayHaveExecuted || !cl.request().Writes {
		return true
	}
	return r.deadline.Sub(r.sentAt) >= retry.TimeForAnswer(r.timeout, r.took)
}

// explainTimeout replaces the timeout of an attempt with the refusal of the one before, unless a write may
// have been executed. It reports whether it has done so.
func (r *lastRefusal) explainTimeout(cl *call) bool {
	timedOut := false
	switch cl.try.Outcome {
	case retry.TimedOut, retry.TimedOutSent:
		timedOut = true
	case retry.Canceled, retry.CanceledSent:
		timedOut = errors.Is(cl.cause, context.DeadlineExceeded)
	}
	explains := r.status != wire.OK && r.status != wire.NotLeader
	if !timedOut || !explains || cl.outcomeUnknown() {
		return false
	}
	cl.try.Outcome = retry.Replied
	cl.try.Status = r.status
	cl.text = r.text
	return true
}

// unavailablePart names the part of the cluster that a call could not reach.
func (cl *call) unavailablePart() string {
	switch {
	case cl.across():
		return "one of its partitions, or partition 0,"
	case cl.partition < 0:
		return "the server"
	}
	return fmt.Sprint("partition ", cl.partition)
}
