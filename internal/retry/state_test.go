package retry

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"pgregory.net/rapid"
)

// These tests cover State, which decides whether and when a client retries a request. State.Outcome
// records how the latest attempt ended, and State.Status is the server's reply, if there was one. A
// write is safe to repeat only if it is numbered, which means that it carries a session ID and a
// sequence number by which the server recognizes a retry.
//
// In Retriable(r, open), open is false for a closed client. In Next(elsewhere, hint, random),
// elsewhere is true if a redirect named another node, hint is a delay that the server requested,
// and random selects the jitter, from half of the delay (0) to all of it (1<<64-1).
//
// The variables below are the kinds of request that the retry rules distinguish.
var (
	read           = Request{}
	noSession      = Request{Writes: true}                                    // a write without a session
	numbered       = Request{Writes: true, Numbered: true, OwnsSession: true} // a write in the client's own session
	forwarded      = Request{Writes: true, Numbered: true}                    // a write that a proxy forwards
	pinned         = Request{Pinned: true, NoRedirect: true}                  // the next page of a scan
	multiPartition = Request{NoRedirect: true}                                // a batch that spans several partitions
)

// For every outcome and status, the test checks which kinds of request may be retried and whether
// the attempt counts as possibly executed.
func TestRetry_RetriableDependsOnOutcomeAndRequest(t *testing.T) {
	type row struct {
		name            string
		outcome         Outcome
		status          wire.Status
		retriable       []Request // the kinds that may be retried
		mayHaveExecuted bool
	}
	all := []Request{read, noSession, numbered, forwarded, pinned, multiPartition}
	for _, c := range []row{
		{"lost before it was sent", LostUnsent, 0,
			[]Request{read, noSession, numbered, forwarded, multiPartition}, false},
		{"lost after it was sent", LostSent, 0, []Request{read, numbered, forwarded, multiPartition}, true},
		{"moved off a stalled connection", Stalled, 0, []Request{read, numbered, forwarded, multiPartition}, true},
		{"timed out before it was sent", TimedOut, 0, nil, false},
		// Retriable never retries after a timeout or cancellation, and leaves MayHaveExecuted
		// unset. State.Unknown derives the uncertainty from the outcome instead.
		{"timed out after it was sent", TimedOutSent, 0, nil, false},
		{"canceled before it was sent", Canceled, 0, nil, false},
		{"canceled after it was sent", CanceledSent, 0, nil, false},
		{"not the leader", Replied, wire.NotLeader, []Request{read, noSession, numbered, forwarded}, false},
		{"wrong epoch", Replied, wire.WrongEpoch, []Request{read, noSession, numbered, forwarded}, false},
		// A forwarded write is not retried, because the proxy passes BUSY back to the session's
		// owner.
		{"busy", Replied, wire.Busy, []Request{read, noSession, numbered, pinned, multiPartition}, false},
		{"unavailable", Replied, wire.Unavailable, all, false},
		{"shutting down", Replied, wire.ShuttingDown, all, false},
		{"loading", Replied, wire.Loading, all, false},
		{"unknown outcome", Replied, wire.UnknownOutcome,
			[]Request{read, numbered, forwarded, pinned, multiPartition}, true},
		{"session expired", Replied, wire.SessionExpired, []Request{numbered}, false},
		{"not found", Replied, wire.NotFound, nil, false},
		{"not an integer", Replied, wire.NotInteger, nil, false},
		{"too large", Replied, wire.TooLarge, nil, false},
		{"permission denied", Replied, wire.PermissionDenied, nil, false},
		{"no space", Replied, wire.NoSpace, nil, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, r := range all {
				want := false
				for _, y := range c.retriable {
					want = want || y == r
				}
				s := State{Outcome: c.outcome, Status: c.status}
				if got := s.Retriable(r, true); got != want || s.MayHaveExecuted != c.mayHaveExecuted {
					t.Errorf("Retriable(%+v) = %v with MayHaveExecuted %v, want %v and %v",
						r, got, s.MayHaveExecuted, want, c.mayHaveExecuted)
				}
				s = State{Outcome: c.outcome, Status: c.status}
				if c.outcome.Lost() && s.Retriable(r, false) {
					t.Errorf("Retriable(%+v) = true for a closed client that lost its connection, want false", r)
				}
			}
		})
	}
}

// If an attempt may have been executed and its session then expires, retrying in a new session
// could execute the write twice. The client must report an unknown outcome instead.
func TestRetry_DoesNotRenewASessionAfterAnUnknownOutcome(t *testing.T) {
	s := State{Outcome: LostSent}
	if !s.Retriable(numbered, true) {
		t.Fatal("Retriable() = false for a numbered write whose connection was lost, want true")
	}
	s.Outcome = Replied
	s.Status = wire.SessionExpired
	if s.Retriable(numbered, true) || !s.Unknown(numbered) {
		t.Error("after SESSION_EXPIRED, the write is retriable or has a known outcome, want neither")
	}
}

// A write has an unknown outcome if any attempt may have been executed and no reply has carried the
// write's result. A read never has an unknown outcome.
func TestRetry_ReportsUnknownOutcomes(t *testing.T) {
	for _, c := range []struct {
		name    string
		state   State
		unknown bool // for a write
	}{
		{"never tried", State{}, false},
		{"never sent", State{Outcome: LostUnsent}, false},
		{"never sent, but an earlier attempt was", State{Outcome: LostUnsent, MayHaveExecuted: true}, true},
		{"sent", State{Outcome: LostSent}, true},
		{"stalled", State{Outcome: Stalled}, true},
		{"timed out unsent", State{Outcome: TimedOut}, false},
		{"timed out unsent, but an earlier attempt was sent", State{Outcome: TimedOut, MayHaveExecuted: true}, true},
		{"timed out after it was sent", State{Outcome: TimedOutSent}, true},
		{"canceled unsent", State{Outcome: Canceled}, false},
		{"canceled after it was sent", State{Outcome: CanceledSent}, true},
		{"refused", State{Outcome: Replied, Status: wire.Busy}, false},
		{"busy on retry", State{Outcome: Replied, Status: wire.Busy, MayHaveExecuted: true}, true},
		{"denied on retry", State{Outcome: Replied, Status: wire.PermissionDenied, MayHaveExecuted: true}, true},
		// The last three statuses are results of executing the write, so they settle its outcome.
		// BUSY and PERMISSION_DENIED above describe only the retry.
		{"error result on retry", State{Outcome: Replied, Status: wire.NotInteger, MayHaveExecuted: true}, false},
		{"success on retry", State{Outcome: Replied, Status: wire.OK, MayHaveExecuted: true}, false},
		{"mismatch on retry", State{Outcome: Replied, Status: wire.VersionMismatch, MayHaveExecuted: true}, false},
	} {
		for _, r := range []Request{noSession, numbered, forwarded} {
			if got := c.state.Unknown(r); got != c.unknown {
				t.Errorf("%s: Unknown(%+v) = %v, want %v", c.name, r, got, c.unknown)
			}
		}
		if c.state.Unknown(read) {
			t.Errorf("%s: Unknown() = true for a read, want false", c.name)
		}
	}
}

func TestRetry_NextDependsOnTheStatus(t *testing.T) {
	reply := func(status wire.Status) State { return State{Outcome: Replied, Status: status} }
	ms := time.Millisecond
	for _, c := range []struct {
		name      string
		state     State
		elsewhere bool
		hint      time.Duration
		// Unless there is a hint, want.Wait is an upper bound, and jitter may reduce the delay by
		// up to half.
		want     Decision
		atLeader bool
	}{
		// Each row gives the latest attempt, the elsewhere and hint arguments of Next, the expected
		// decision, and whether later attempts must go to the leader.
		{"connection lost", State{Outcome: LostSent}, false, 0, Decision{Again: true, Refresh: true}, false},
		{"no connection", State{}, false, 0, Decision{Again: true, Refresh: true}, false},
		{"redirect to another leader", reply(wire.NotLeader), true, 0, Decision{Again: true, Refresh: true}, true},
		{"no leader", reply(wire.NotLeader), false, 0, Decision{Again: true, Refresh: true, Wait: ms}, true},
		{"unavailable", reply(wire.Unavailable), false, 0, Decision{Again: true, Refresh: true, Wait: ms}, true},
		{"wrong epoch", reply(wire.WrongEpoch), false, 0, Decision{Again: true, Refresh: true, Wait: ms}, true},
		{"busy", reply(wire.Busy), false, 0, Decision{Again: true, Wait: ms}, false},
		{"busy, with a hint", reply(wire.Busy), false, 70 * ms, Decision{Again: true, Wait: 70 * ms}, false},
		{"unknown outcome", reply(wire.UnknownOutcome), false, 0, Decision{Again: true, Refresh: true, Wait: ms}, false},
		{"session expired", reply(wire.SessionExpired), false, 0, Decision{Again: true, Renew: Fresh}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, random := range []uint64{0, 1 << 63, 1<<64 - 1} {
				s := c.state
				got := s.Next(c.elsewhere, c.hint, random)
				if got.Wait < c.want.Wait/2 || got.Wait > c.want.Wait || (c.hint != 0 && got.Wait != c.hint) {
					t.Errorf("Next().Wait = %v, want between half and all of %v", got.Wait, c.want.Wait)
				}
				// Wait was checked above, so exclude it from the comparison.
				if got.Wait = c.want.Wait; got != c.want || s.AtLeader != c.atLeader {
					t.Errorf("Next() = %+v with AtLeader = %v, want %+v with %v",
						got, s.AtLeader, c.want, c.atLeader)
				}
			}
		})
	}
}

// Only the first of several consecutive NOT_LEADER replies is followed immediately. A reply such as
// BUSY ends the sequence, but an expired session or a lost connection does not.
func TestRetry_BacksOffOnConsecutiveRedirects(t *testing.T) {
	s := State{Outcome: Replied, Status: wire.NotLeader}
	nextWait := func() time.Duration { return s.Next(true, 0, 1<<63).Wait }
	if nextWait() != 0 {
		t.Error("the first redirect was delayed, want no delay")
	}
	for i := range 1000 {
		if nextWait() == 0 {
			t.Fatalf("redirect %d had no delay, want a backoff to prevent a redirect loop", i+2)
		}
	}
	s.Status = wire.SessionExpired
	nextWait()
	if s.Status = wire.NotLeader; nextWait() == 0 {
		t.Error("a redirect after SESSION_EXPIRED had no delay, want the backoff to continue")
	}
	s.Outcome = LostSent
	nextWait()
	if s.Outcome = Replied; nextWait() == 0 {
		t.Error("a redirect after a lost connection had no delay, want the backoff to continue")
	}
	s.Status = wire.Busy
	nextWait()
	if s.Status = wire.NotLeader; nextWait() != 0 {
		t.Error("a redirect after BUSY was delayed, want no delay because a leader replied")
	}
}

func TestRetry_LimitsUnknownOutcomesAndRenewals(t *testing.T) {
	s := State{Outcome: Replied, Status: wire.UnknownOutcome}
	for i := range MaxUnknownOutcomes {
		if !s.Next(false, 0, 0).Again {
			t.Fatalf("Next().Again = false after %d unknown outcomes, want true", i+1)
		}
	}
	if s.Next(false, 0, 0).Again {
		t.Error("Next().Again = true after more than MaxUnknownOutcomes unknown outcomes, want false")
	}
	s = State{Outcome: Replied, Status: wire.SessionExpired}
	for i := range MaxRenewals {
		if d := s.Next(false, 0, 0); d.Renew != Fresh {
			t.Fatalf("renewal %d: Next() = %+v, want a fresh session", i+1, d)
		}
	}
	if d := s.Next(false, 0, 0); d.Renew != Plain || !d.Again {
		t.Errorf("Next() = %+v, want another attempt without a session", d)
	}
}

func TestRetry_BacksOffLongerForABusyServerThanForAnElection(t *testing.T) {
	longest := func(status wire.Status) (d time.Duration) {
		s := State{Outcome: Replied, Status: status}
		for range 20 {
			d = s.Next(false, 0, 1<<64-1).Wait
		}
		return d
	}
	if d, want := longest(wire.Busy), RetryPauses.Last; d > want || d < want/2 {
		t.Errorf("longest backoff after BUSY = %v, want between half and all of %v", d, want)
	}
	if d, want := longest(wire.Unavailable), ElectPauses.Last; d > want || d < want/2 {
		t.Errorf("longest backoff without a leader = %v, want between half and all of %v", d, want)
	}
}

// A write that may have been executed can be resent only if the server can recognize it as a retry,
// which requires session support and a session that is young enough.
func TestRetry_ResendsOnlyWhenItIsSafe(t *testing.T) {
	ages := DefaultAges()
	now := time.Unix(1_000_000, 0)
	young := &Session{CreatedAt: now.Add(-ages.Retry + 1)}
	old := &Session{CreatedAt: now.Add(-ages.Retry)}
	mayHaveExecuted := State{MayHaveExecuted: true}
	for _, c := range []struct {
		name        string
		state       State
		request     Request
		session     *Session
		hasSessions bool
		want        Permission
	}{
		// Each row gives the retry state, the kind of request, the client's own session (if any),
		// and whether the server supports sessions. Renumber means that the write may be sent, but
		// not with its current session.
		{"a read", State{}, read, nil, false, Allowed},
		{"read, possibly executed", mayHaveExecuted, read, nil, false, Allowed},
		{"a write", State{}, noSession, nil, false, Allowed},
		{"forwarded write, possibly executed", mayHaveExecuted, forwarded, nil, true, Allowed},
		{"forwarded write, possibly executed, no session support", mayHaveExecuted, forwarded, nil, false, Denied},
		{"young session", State{}, numbered, young, true, Allowed},
		{"young session, possibly executed", mayHaveExecuted, numbered, young, true, Allowed},
		{"old session", State{}, numbered, old, true, Renumber},
		{"old session, possibly executed", mayHaveExecuted, numbered, old, true, Denied},
		{"no session support", State{}, numbered, young, false, Renumber},
		{"no session support, possibly executed", mayHaveExecuted, numbered, young, false, Denied},
	} {
		if got := c.state.Resend(c.request, c.session, c.hasSessions, ages, now); got != c.want {
			t.Errorf("%s: Resend() = %d, want %d", c.name, got, c.want)
		}
	}
}

// TestRetry_NothingIsExecutedTwice sends a write to simulated servers that randomly execute it,
// reject it or lose the reply, and that do not always support sessions. The write must take effect
// at most once, and the outcome reported to the caller must be accurate.
func TestRetry_NothingIsExecutedTwice(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var (
			s           State
			session     *Session
			r           = Request{Writes: true}
			ages        = Ages{Use: 2 * time.Second, Retry: 4 * time.Second, Resync: time.Second}
			now         = time.Unix(1_000_000, 0)
			executed    = map[[2]uint64]int{} // keyed by session and number; zero without a session
			number      uint64
			sessionless = !rapid.Bool().Draw(t, "client keeps sessions")
			total       = func() (n int) {
				for _, times := range executed {
					n += times
				}
				return n
			}
		)
		for range rapid.IntRange(1, 20).Draw(t, "attempts") {
			hasSessions := rapid.IntRange(0, 3).Draw(t, "server keeps sessions") > 0
			now = now.Add(time.Duration(rapid.IntRange(0, 1500).Draw(t, "ms")) * time.Millisecond)
			switch s.Resend(r, session, hasSessions, ages, now) {
			case Denied:
				if !s.Unknown(r) && total() > 0 {
					t.Fatal("the write was executed, but Unknown() = false after the resend was denied")
				}
				return
			case Renumber:
				session = nil
				r.Numbered = false
				r.OwnsSession = false
			}
			if session == nil && hasSessions && !sessionless {
				session = new(Session)
				session.Begin(Clock{}, now, rapid.Uint64().Draw(t, "id"))
				number, _ = session.Number()
				r.Numbered = true
				r.OwnsSession = true
			}
			key := [2]uint64{}
			if session != nil {
				key = [2]uint64{uint64(session.CreatedAt.UnixNano()), number}
			}
			before := executed[key]
			// Like a real server, execute ignores a repeated session and sequence number.
			execute := func() {
				if key == ([2]uint64{}) || executed[key] == 0 {
					executed[key]++
				}
			}
			s.Outcome = Replied
			// Choose the fate of this attempt. The client cannot tell case 1 (sent but not
			// executed) from case 2 (executed, but the reply is lost), nor whether case 4 executed
			// the write.
			switch rapid.IntRange(0, 7).Draw(t, "what happens") {
			case 0:
				s.Outcome = LostUnsent
			case 1:
				s.Outcome = LostSent
			case 2:
				execute()
				s.Outcome = rapid.SampledFrom([]Outcome{LostSent, Stalled, TimedOutSent, CanceledSent}).Draw(t, "outcome")
			case 3:
				s.Status = rapid.SampledFrom([]wire.Status{wire.NotLeader, wire.Busy, wire.Unavailable, wire.WrongEpoch, wire.PermissionDenied}).Draw(t, "refusal")
			case 4:
				if rapid.Bool().Draw(t, "executed") {
					execute()
				}
				s.Status = wire.UnknownOutcome
			case 5:
				// A write without a session cannot receive SESSION_EXPIRED, so use another
				// rejection for it.
				if s.Status = wire.SessionExpired; key == ([2]uint64{}) {
					s.Status = wire.Loading
				}
			case 6:
				s.Outcome = TimedOut
			default:
				execute()
				s.Status = wire.OK
			}
			if total() > 1 {
				t.Fatalf("the write was executed %d times (%d before this attempt), want at most once",
					total(), before)
			}
			if !s.Retriable(r, true) {
				break
			}
			decision := s.Next(false, 0, 0)
			if decision.Renew != Keep {
				session = nil
				r.Numbered = false
				r.OwnsSession = false
				sessionless = decision.Renew == Plain
			}
			if !decision.Again {
				break
			}
		}
		// An executed write must be reported as either decided or unknown, and a decided write must
		// have been executed exactly once.
		reported := s.Decided() || s.Unknown(r)
		if !reported && total() > 0 {
			t.Fatalf("state %+v reports that the write was not executed, but it was", s)
		}
		if s.Decided() && total() != 1 {
			t.Fatalf("state %+v reports that the write was executed, but it was not", s)
		}
	})
}
