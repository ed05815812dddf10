package retry

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// MaxUnknownOutcomes is the maximum number of retries after UNKNOWN_OUTCOME, and MaxRenewals after
	// SESSION_EXPIRED.
	MaxUnknownOutcomes = 3
	MaxRenewals        = 2
)

// State is the history of a request. The zero value belongs to a request without attempts.
type State struct {
	// The result of the last attempt. The caller sets both fields.
	Outcome Outcome
	Status  wire.Status // status of the reply; valid with Replied

	// MayHaveExecuted is true if an attempt may have been executed without a reply.
	MayHaveExecuted bool
	// AtLeader is true if a replica has refused the read. Then it must go to the leader, even if another
	// replica would be allowed.
	AtLeader bool

	redirects       uint8 // consecutive NOT_LEADER replies; counts up to 2
	unknownOutcomes uint8 // UNKNOWN_OUTCOME replies
	renewals        uint8 // SESSION_EXPIRED replies
	pause           backoff.Pause
}

// Decided reports whether the last attempt returned the result of a write.
func (s *State) Decided() bool { return s.Outcome == Replied && Decides(s.Status) }

// Unknown reports whether the request may or may not have taken effect, if there is no further attempt. If
// Unknown is false and there was no definite reply, the request has not taken effect.
func (s *State) Unknown(r Request) bool {
	mayHaveExecuted := s.MayHaveExecuted || s.Outcome.Unanswered()
	return r.Writes && mayHaveExecuted && !s.Decided()
}

// Retriable reports whether the same request may be sent again and may get another answer: nothing was
// executed, or executing it twice is safe. It also sets MayHaveExecuted if the request may have been executed. open
// is false after the client was closed: it then makes no new connections.
func (s *State) Retriable(r Request, open bool) bool {
	switch s.Outcome {
	case LostUnsent:
		return !r.Pinned && open
	case LostSent, Stalled:
		s.MayHaveExecuted = true
		return !r.Pinned && open && r.Repeatable()
	case Replied:
		switch s.Status {
		case wire.NotLeader, wire.WrongEpoch:
			return !r.Stays
		case wire.Busy:
			// A proxy returns BUSY to the owner of the session, which may have to acknowledge replies.
			return r.Own || !r.Numbered || s.MayHaveExecuted
		case wire.Unavailable, wire.ShuttingDown, wire.Loading, wire.NoReplicas:
			return true
		case wire.UnknownOutcome:
			s.MayHaveExecuted = true
			return r.Repeatable()
		case wire.SessionExpired:
			return !s.MayHaveExecuted && r.Own
		}
	}
	return false
}

// Renewal is what a write needs after its session was refused without executing it.
type Renewal uint8

const (
	Keep  Renewal = iota // nothing: it keeps its session and number, if it has them
	Fresh                // a number in another session
	Plain                // no session: the server accepts no session of this client
)

// Decision describes the next attempt.
type Decision struct {
	Again   bool          // false: there is no next attempt
	Wait    time.Duration // pause before the next attempt
	Refresh bool          // request the topology first, because it seems outdated
	Renew   Renewal       // what the write needs first
}

// Next decides about the next attempt from the result of the last one. elsewhere is for NOT_LEADER and
// means that there is another node to try immediately, see [Partition.Redirect]. hint is the pause that the
// server has requested, or 0.
func (s *State) Next(elsewhere bool, hint time.Duration, random uint64) Decision {
	if s.Outcome != Replied {
		return Decision{Again: true, Refresh: true}
	}
	l := Decision{Again: true}
	pauses := ElectPauses
	redirects := s.redirects
	s.redirects = 0
	switch s.Status {
	case wire.NotLeader:
		s.AtLeader = true
		l.Refresh = true
		s.redirects = min(redirects+1, 2)
		if s.redirects == 1 && elsewhere {
			return l
		}
	case wire.UnknownOutcome:
		l.Refresh = true
		s.unknownOutcomes++
		l.Again = s.unknownOutcomes <= MaxUnknownOutcomes
	case wire.SessionExpired:
		s.renewals++
		l.Renew = Fresh
		if s.renewals > MaxRenewals {
			l.Renew = Plain
		}
		s.redirects = redirects
		return l
	case wire.Busy, wire.Loading, wire.NoReplicas:
		pauses = RetryPauses
	default:
		s.AtLeader = true
		l.Refresh = true
	}
	l.Wait = max(s.pause.Take(pauses, random), hint)
	return l
}

// Permission is whether a request may be sent over a connection.
type Permission uint8

const (
	Refused Permission = iota // no: the request could take effect twice
	Allowed                   // yes, unchanged

	// yes, but without its session, which this server does not accept; nothing was executed before
	Renumber
)

// Resend decides whether the request may be sent over a connection. If it may have been executed already,
// it needs a session that is young enough and a server that knows the session. session is the client's
// session of the request, or nil. keeps reports whether the server supports sessions.
func (s *State) Resend(r Request, session *Session, keeps bool, ages Ages, now time.Time) Permission {
	if mutant.On(mutant.RepeatAsNew) && s.MayHaveExecuted && session != nil {
		return Renumber // bug: treated as never executed
	}
	switch {
	case session == nil && s.MayHaveExecuted && r.Writes && !keeps:
		return Refused
	case session == nil, keeps && session.repeats(ages, now):
		return Allowed
	case s.MayHaveExecuted:
		return Refused
	}
	return Renumber
}
