package proxy

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file sends the read-only requests of a blocking command: its long polls and its peeks. See
// blocking.go for an overview.

// source watches a waiter's keys in one partition. It implements Task. Only the connection's
// goroutine may call start, and only while the state is not sourceWaiting.
type source struct {
	waiter *waiter
	ctx    context.Context
	args   [][]byte // the command, reduced to this partition's keys
	key    []byte   // one of those keys, used to find the leader
	// reservesElement is set if the element that the leader reserves for this client, when it
	// replies to the poll, has to be released explicitly. The proxy then notifies the leader after
	// the attempt, so that another client can pop or remove the element.
	reservesElement bool

	// The following fields describe the current call to Run, and are set by start.
	attempted     chan struct{} // closed after the attempt
	polls         int           // number of calls to Run, including the current one
	endsAtTimeout bool          // the poll lasts until the command's timeout
	pollCtx       context.Context
	endPoll       context.CancelFunc // makes Run continue with its peek

	state    atomic.Uint32
	wasEmpty atomic.Bool // the leader has confirmed that the keys were empty
	err      error       // valid in the state sourceFailed
}

// Values of source.state.
const (
	sourceIdle    = iota
	sourceWaiting // Run is waiting for the leader
	sourceReady   // the leader has reported an element, and an attempt is due
	sourceFailed  // the leader could not be reached
)

// start calls Run on a worker. If polls is false, Run only peeks.
func (s *source) start(polls bool) {
	s.state.Store(sourceWaiting)
	if s.attempted != nil {
		close(s.attempted)
	}
	if s.reservesElement {
		s.attempted = make(chan struct{})
	}
	s.polls++
	s.endsAtTimeout = s.polls == 1 && time.Until(s.waiter.until) < maxPollTime
	s.pollCtx, s.endPoll = context.WithCancel(s.ctx)
	if !polls {
		s.endPoll()
	}
	s.waiter.conn.cluster.Start(s)
}

// Run implements Task. It performs one long poll, peeks if that has not revealed the state of the
// keys, and then wakes the connection.
func (s *source) Run() {
	w := s.waiter
	attempted := s.attempted
	poll, timeout := s.newPoll()
	var reply []byte
	var err error
	if s.pollCtx.Err() == nil {
		reply, err = w.send(s.pollCtx, timeout, s.key, poll)
	}
	abandoned := err != nil && (s.endsAtTimeout || s.pollCtx.Err() != nil)
	s.endPoll()
	// The leader replies with the integer 1 when an element is available.
	hasElement := err == nil && isInt(reply, 1)
	state := uint32(sourceIdle)
	switch {
	case hasElement:
		state = sourceReady
	case err == nil && request.IsNull(reply):
		s.wasEmpty.Store(true)
	default:
		state = s.peek()
	}
	needsBackoff := state == sourceFailed || (state == sourceIdle && err != nil && !abandoned)
	if needsBackoff {
		timeutil.Sleep(s.ctx, pollBackoff) // the partition may be between leaders
	}
	s.state.Store(state)
	w.wake()

	if hasElement && s.reservesElement {
		select {
		case <-attempted:
		case <-s.ctx.Done():
		}
		s.cancelPoll(poll)
	} else if abandoned {
		s.cancelPoll(poll)
	}
}

// newPoll returns the request for a long poll, which ends when the leader has an element for the
// command, when the command times out, or after maxPollTime.
func (s *source) newPoll() (req wire.Request, timeout time.Duration) {
	req = newCommandRequest(wire.CommandReads|wire.CommandAwait, s.args)
	req.Flags = wire.FlagSession // only identifies the poll, so that it can be canceled
	req.Sequence = 1
	rand.Read(req.Session[8:])
	if s.polls == 1 { // later polls follow an attempt or a peek, which would have reported any error
		req.Flags |= wire.FlagProbe
	}
	if !s.endsAtTimeout {
		return req, maxPollTime
	}
	left := max(time.Until(s.waiter.until), 0)
	// FlagTimeLimit prevents package nodeclient from replacing the deadline.
	req.Flags |= wire.FlagDeadline | wire.FlagTimeLimit
	req.DeadlineMs = uint32((left + request.AwaitMargin).Milliseconds() + 1)
	return req, left + pollGrace
}

// peek asks the leader whether the keys are empty, and returns the next state.
func (s *source) peek() (state uint32) {
	w := s.waiter
	if s.ctx.Err() != nil {
		s.err = context.DeadlineExceeded // see StopRetrying
		return sourceFailed
	}
	req := newCommandRequest(wire.CommandReads, s.args)
	setLeaderLevel(&req, wire.Linearizable)
	reply, err := w.send(s.ctx, w.conn.cluster.RequestTimeout(), s.key, req)
	switch {
	case isTransient(err):
		s.err = err
		return sourceFailed
	case err == nil && request.IsNull(reply):
		s.wasEmpty.Store(true)
		return sourceIdle
	}
	// The leader has found an element, or has rejected the peek. In the latter case, the attempt
	// either reports the same error or takes the place of the peek.
	return sourceReady
}

// cancelPoll makes the leader release any element that it has reserved for the given poll. Errors
// are ignored, because the reservation eventually expires.
func (s *source) cancelPoll(req wire.Request) {
	w := s.waiter
	// The leader treats a request with the poll's session ID and a nonzero Acknowledged as a
	// cancellation.
	req.Flags = wire.FlagSession
	req.Sequence = 2
	req.Acknowledged = 1
	spec := w.cmd.Spec
	// One key is enough to route the request to the leader.
	req.Body = CommandBody(2, spec.Wait.Group(spec.KeysOf(s.args), 0, 1))
	_, _ = w.send(w.conn.cluster.ctx, cancelPollTimeout, s.key, req)
}
