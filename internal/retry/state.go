package retry

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// MaxUnknownOutcomes is the maximum number of retries after an UNKNOWN_OUTCOME reply.
	// MaxRenewals is the maximum number of times that a write moves to a new session after
	// SESSION_EXPIRED.
	MaxUnknownOutcomes = 3
	MaxRenewals        = 2
)

// State is the client's retry state for one request. The zero value represents a request that has
// not been attempted yet. After each attempt, the caller sets Outcome and Status, and calls
// Retriable to find out whether to retry, Next to plan the retry, and Resend once it has chosen a
// connection.
//
// The main concern is that a write must not take effect twice. To prevent this, the client tags
// each write with a session ID and a sequence number (Request.Numbered), and the server returns the
// stored result if it sees the same pair again. Sessions expire, so the client sometimes has to
// move a write to a new one. That is safe only if no earlier attempt can have been executed.
//
// For example, suppose that the connection breaks after an increment was sent (LostSent). Retriable
// sets MayHaveExecuted and allows a retry with the same number. If that retry fails with
// SESSION_EXPIRED, Retriable returns false and Unknown returns true. Had the first attempt failed
// before anything was sent (LostUnsent), the write would move to a new session instead.
type State struct {
	// Outcome and Status describe the latest attempt. The caller sets both.
	Outcome Outcome
	Status  wire.Status // valid only if Outcome is Replied

	// MayHaveExecuted is set once any attempt may have been executed without the client receiving
	// its result.
	MayHaveExecuted bool
	// AtLeader is set once a replica has rejected the request. Later attempts must go to the
	// leader, even if the request is a read that another replica could serve.
	AtLeader bool

	redirects       uint8 // consecutive NOT_LEADER replies, capped at 2
	unknownOutcomes uint8 // UNKNOWN_OUTCOME replies
	renewals        uint8 // SESSION_EXPIRED replies
	pause           backoff.Pause
}

// Decided reports whether the latest attempt returned the result of a write.
func (s *State) Decided() bool { return s.Outcome == Replied && Decides(s.Status) }

// Unknown reports whether the request may or may not have taken effect, assuming that it is not
// retried again. If both Unknown and Decided are false, the request has definitely not taken
// effect.
func (s *State) Unknown(r Request) bool {
	mayHaveExecuted := s.MayHaveExecuted || s.Outcome.Unanswered()
	return r.Writes && mayHaveExecuted && !s.Decided()
}

// Retriable reports whether retrying the request is both safe and potentially useful. A retry is
// safe if nothing was executed or if the request is idempotent, meaning that it is a read or a
// numbered write. A pinned request, such as the next page of a scan, cannot move to another
// connection. As a side effect, Retriable sets MayHaveExecuted if the latest attempt may have been
// executed.
//
// The argument open is false once the client has been closed and can no longer create connections.
func (s *State) Retriable(r Request, open bool) bool {
	switch s.Outcome {
	case LostUnsent:
		return !r.Pinned && open
	case LostSent, Stalled:
		s.MayHaveExecuted = true
		return !r.Pinned && open && r.Idempotent()
	case Replied:
		switch s.Status {
		case wire.NotLeader, wire.WrongEpoch:
			return !r.NoRedirect
		case wire.Busy:
			// A session that the client does not own is being forwarded by a proxy. The proxy
			// passes BUSY back to the session's owner instead of retrying, because the owner may
			// need to acknowledge replies first.
			return r.OwnsSession || !r.Numbered || s.MayHaveExecuted
		case wire.Unavailable, wire.ShuttingDown, wire.Loading, wire.NoReplicas:
			return true
		case wire.UnknownOutcome:
			s.MayHaveExecuted = true
			return r.Idempotent()
		case wire.SessionExpired:
			// The retry needs a new session, in which the server could not recognize an earlier
			// execution.
			return !s.MayHaveExecuted && r.OwnsSession
		}
	}
	return false
}

// SuggestsStaleRoutes reports whether the latest attempt ended in a way that an outdated topology could
// explain.
func (s *State) SuggestsStaleRoutes() bool {
	if s.Outcome != Replied {
		return true
	}
	switch s.Status {
	case wire.NotLeader, wire.WrongEpoch, wire.Unavailable, wire.ShuttingDown, wire.UnknownOutcome:
		return true
	}
	return false
}

// Renewal specifies how to proceed with a write after the server has rejected its session without
// executing it.
type Renewal uint8

const (
	Keep  Renewal = iota // keep the current session and sequence number, if any
	Fresh                // assign a sequence number from a different session
	Plain                // send without a session, since the server keeps rejecting them
)

// Decision describes the next attempt.
type Decision struct {
	Again   bool          // whether to make another attempt at all
	Wait    time.Duration // how long to wait before the attempt
	Refresh bool          // fetch the topology first, because it appears to be stale
	Renew   Renewal       // how to change the write's session first
}

// Next plans the next attempt based on the result of the latest one. The argument elsewhere applies
// only to NOT_LEADER, and is true if there is another node to try immediately (see
// [Partition.Redirect]). The hint is the delay that the server requested, or 0.
//
// Only the first of several consecutive redirects is followed without a delay, so that two nodes
// that name each other as the leader cannot cause a busy loop.
func (s *State) Next(elsewhere bool, hint time.Duration, random uint64) Decision {
	if s.Outcome != Replied {
		return Decision{Again: true, Refresh: true}
	}
	d := Decision{Again: true, Refresh: s.SuggestsStaleRoutes()}
	pauses := ElectPauses
	redirects := s.redirects
	s.redirects = 0
	switch s.Status {
	case wire.NotLeader:
		s.AtLeader = true
		s.redirects = min(redirects+1, 2)
		if s.redirects == 1 && elsewhere {
			return d
		}
	case wire.UnknownOutcome:
		s.unknownOutcomes++
		d.Again = s.unknownOutcomes <= MaxUnknownOutcomes
	case wire.SessionExpired:
		s.renewals++
		d.Renew = Fresh
		if s.renewals > MaxRenewals {
			d.Renew = Plain
		}
		// An expired session does not end a sequence of redirects, so restore the count.
		s.redirects = redirects
		return d
	case wire.Busy, wire.Loading, wire.NoReplicas:
		pauses = RetryPauses
	default:
		s.AtLeader = true
	}
	d.Wait = max(s.pause.NextJittered(pauses, random), hint)
	return d
}

// Permission indicates whether a request may be sent over a particular connection.
type Permission uint8

const (
	Denied  Permission = iota // the request could take effect twice
	Allowed                   // the request may be sent unchanged

	// Renumber means that the request may be sent, but not with its current session, which this
	// server would not accept. No earlier attempt was executed.
	Renumber
)

// Resend decides whether the request may be sent over a particular connection. A write that may
// already have been executed can be resent only if its session is young enough and the server
// supports sessions, as indicated by hasSessions. The session argument is the client's own session
// for the request, or nil.
func (s *State) Resend(r Request, session *Session, hasSessions bool, ages Ages, now time.Time) Permission {
	if mutant.On(mutant.RepeatAsNew) && s.MayHaveExecuted && session != nil {
		// Builds that test the test suite can enable this deliberate bug, which treats the write as
		// never executed. In other builds, mutant.On is always false.
		return Renumber
	}
	switch {
	// A forwarded write carries its owner's session, which prevents a second execution only on a
	// server that supports sessions.
	case session == nil && s.MayHaveExecuted && r.Writes && !hasSessions:
		return Denied
	case session == nil, hasSessions && session.allowsRetry(ages, now):
		return Allowed
	case s.MayHaveExecuted:
		return Denied
	}
	return Renumber
}
