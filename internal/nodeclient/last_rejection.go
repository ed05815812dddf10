package nodeclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// lastRejection tracks the most recent rejection of a call that is being retried, so that the call
// can fail with that rejection if its partition remains unavailable. Without it, the deadline could
// expire in the middle of the last attempt, and the caller would see a timeout or an unknown
// outcome with no explanation.
//
// For example, suppose that a write has a 5s deadline and each attempt is rejected as UNAVAILABLE
// after 2s. A third attempt would start at 4s and be cut off by the deadline, leaving the client
// unable to tell whether it was executed. The client therefore skips it and reports UNAVAILABLE
// (see beginAttempt). A read is harmless to interrupt, so it is attempted, and its timeout is
// replaced by the rejection afterward (see explainTimeout).
type lastRejection struct {
	deadline time.Time // zero if the call has no deadline
	timeout  time.Duration
	sentAt   time.Time // when the last attempt was sent

	// The following fields describe the last attempt. The status is OK unless the attempt was
	// rejected because there was no leader, there were too few replicas, or the server was busy.
	status   wire.Status
	text     string
	duration time.Duration
}

// newLastRejection returns the tracker for a call that has just made its first attempt. The
// hasDeadline argument reports whether the deadline of ctx was set by the caller rather than by
// Options.Timeout.
func (c *Client) newLastRejection(ctx context.Context, cl *Call, hasDeadline bool) lastRejection {
	r := lastRejection{timeout: c.opts.Timeout}
	if hasDeadline {
		r.timeout = time.Duration(cl.Req.DeadlineMs) * time.Millisecond
	}
	r.deadline, _ = ctx.Deadline()
	// The time of the first attempt was not recorded, so derive it from the deadline.
	r.sentAt = r.deadline.Add(-r.timeout)
	return r
}

// record stores the outcome of the attempt that has just finished.
func (r *lastRejection) record(cl *Call) {
	r.status = wire.OK
	r.text = cl.text
	r.duration = 0
	switch {
	case cl.Try.Outcome != retry.Replied, r.deadline.IsZero():
	case cl.Try.Status == wire.Unavailable:
		r.status = wire.Unavailable
		r.duration = time.Since(r.sentAt) // a retry may take as long, e.g. waiting for the same lock
	case cl.Try.Status == wire.NotLeader, cl.Try.Status == wire.Busy, cl.Try.Status == wire.NoReplicas:
		r.status = cl.Try.Status
	}
}

// beginAttempt records the start of a new attempt and reports whether there is enough time left to
// make it. It returns false only for a rejected write that has definitely not been executed, where
// running out of time would turn a known outcome into an unknown one.
func (r *lastRejection) beginAttempt(cl *Call) bool {
	r.sentAt = time.Now()
	if r.status == wire.OK || cl.Try.MayHaveExecuted || !cl.request().Writes {
		return true
	}
	return r.deadline.Sub(r.sentAt) >= retry.TimeForReply(r.timeout, r.duration)
}

// explainTimeout replaces the outcome of an attempt that timed out with the rejection of the
// previous attempt, and reports whether it did so. It leaves the outcome unchanged if the call is a
// write that may have been executed.
func (r *lastRejection) explainTimeout(cl *Call) bool {
	timedOut := false
	switch cl.Try.Outcome {
	case retry.TimedOut, retry.TimedOutSent:
		timedOut = true
	case retry.Canceled, retry.CanceledSent:
		timedOut = errors.Is(cl.cause, context.DeadlineExceeded)
	}
	explains := r.status != wire.OK && r.status != wire.NotLeader
	if !timedOut || !explains || cl.OutcomeUnknown() {
		return false
	}
	cl.Try.Outcome = retry.Replied
	cl.Try.Status = r.status
	cl.text = r.text
	return true
}

// unavailablePart describes the part of the cluster that the call could not reach, for use in an
// error message. A command whose keys span partitions (cl.across) also depends on partition 0,
// whose leader coordinates it. A negative partition number means that the call is not tied to any
// partition.
func (cl *Call) unavailablePart() string {
	switch {
	case cl.across():
		return "one of its partitions, or partition 0,"
	case cl.Partition < 0:
		return "the server"
	}
	return fmt.Sprint("partition ", cl.Partition)
}
