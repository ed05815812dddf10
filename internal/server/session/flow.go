package session

import "github.com/prakashpandey/vegadb/internal/server/metrics"

// flow holds the flags that decide whether a session executes its input. Session.CanResume decides
// when a paused session continues.
type flow struct {
	paused    bool
	barrier   bool
	postponed bool
	switched  bool
	closing   bool
	// leaveError and leaveReason are the arguments passed to Leave. leaveError is nil until Leave
	// is called.
	leaveError  error
	leaveReason metrics.CloseReason
	// abrupt makes a closing session discard its remaining replies, because the client is not
	// reading them.
	abrupt bool
}

// Pause makes the session buffer its input instead of executing it.
func (f *flow) Pause() { f.paused = true }

// Paused reports whether the session is buffering its input.
func (f *flow) Paused() bool { return f.paused }

// RaiseBarrier keeps a paused session from resuming until work on another goroutine, such as a
// password check, is done and LowerBarrier is called.
func (f *flow) RaiseBarrier() { f.barrier = true }

// LowerBarrier reverses RaiseBarrier.
func (f *flow) LowerBarrier() { f.barrier = false }

// AtBarrier reports whether the barrier is raised.
func (f *flow) AtBarrier() bool { return f.barrier }

// Postpone pauses the session because the front end holds a parsed request that cannot run yet. The
// session calls FrontEnd.RunPostponed before it executes more input.
func (f *flow) Postpone() {
	f.paused = true
	f.postponed = true
}

// EndPostponement records that the front end no longer holds a postponed request.
func (f *flow) EndPostponement() { f.postponed = false }

// Postponed reports whether the front end holds a postponed request.
func (f *flow) Postponed() bool { return f.postponed }

// Switched reports whether requests are still pending on the previous backend. New requests must
// wait for them, because each backend orders only its own requests. Only sessions on the Redis
// Cluster port switch backends.
func (f *flow) Switched() bool { return f.switched }

// CloseAfterReplies stops the session from accepting input. The driver sends the remaining replies
// and then closes the connection. Unlike Session.Fail, it does not log a reason.
func (f *flow) CloseAfterReplies() { f.closing = true }

// Closing reports whether the session has stopped accepting input.
func (f *flow) Closing() bool { return f.closing }

// Fail closes the connection once the remaining replies have been sent, and counts and logs the
// reason. It does nothing if the session is already closing.
func (s *Session) Fail(reason metrics.CloseReason, err error) {
	if s.closing {
		return
	}
	s.closing = true
	s.Shared.Connections.recordClose(s, reason, err)
}

// Leave is like Fail, but it first waits until every request received so far has a reply. The front
// end should reject new requests during that time.
func (f *flow) Leave(reason metrics.CloseReason, err error) {
	f.leaveReason = reason
	f.leaveError = err
}

// Leaving reports whether Leave has been called.
func (f *flow) Leaving() bool { return f.leaveError != nil }
