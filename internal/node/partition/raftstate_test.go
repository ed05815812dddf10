package partition

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how RaftState decides whether a replica may serve a read at each consistency
// level. Begin either allows the read immediately, tells the caller to wait, or rejects it. It also
// returns a ReadGrant, which End checks after the read to confirm that the result is still valid.

const (
	// noArg is the argument to Begin for levels that do not use one. Session reads pass a log
	// index, and bounded reads pass a maximum age in milliseconds.
	noArg = 0
	// readTime is the time, in milliseconds, at which all reads take place.
	readTime = 1000
)

func atReadTime() int64    { return readTime }
func noKnownLeader() bool  { return true }
func hasKnownLeader() bool { return false }

// followerStatus and leaderStatus describe a replica that holds data. emptyStatus describes a
// replica that has not received any state yet.
var (
	oneVoter       = raftgroup.Alone(ring.NodeID{1})
	followerStatus = &raftgroup.Status{Term: 3, Conf: oneVoter}
	leaderStatus   = &raftgroup.Status{Term: 3, Leads: true, Conf: oneVoter}
	emptyStatus    = &raftgroup.Status{Term: 3, Conf: raftgroup.Among()}
)

// stateWith returns the RaftState of a replica that has the given status and does not know of
// another leader. Its clock is fixed at readTime.
func stateWith(status *raftgroup.Status) *RaftState {
	r := &RaftState{nowMs: atReadTime, leaderUnknown: noKnownLeader}
	r.now = func() raftgroup.Instant { return instant(readTime) }
	if status != nil {
		r.SetStatus(status)
	}
	return r
}

func instant(ms int64) raftgroup.Instant { return raftgroup.Instant{Monotonic: ms, Wall: ms} }

// leaderWithLease returns the RaftState of a leader whose lease started at readTime.
func leaderWithLease(t testing.TB) *RaftState {
	r := stateWith(leaderStatus)
	host := raftgroup.NewHost(raftgroup.Options{}, readTime)
	host.SetClocks(instant(readTime))
	err := host.Add(raftgroup.RaftConfig{
		Hard: raftgroup.HardState{Replica: oneVoter.Voters[0]}, Conf: oneVoter, Machine: appliedIndex{r},
		Reads: &r.shared, Campaign: true,
	})
	// Run enough iterations to complete the election, commit the first entry and finish a read
	// round.
	for i := 0; i < 10 && err == nil; i++ {
		host.Read(0, make(entryWaiter, 1))
		var fx raftgroup.Effects
		err = host.Work(&fx)
		host.Persisted(fx.Batch)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// appliedIndex is a raftgroup.Machine that stores no data and only tracks the applied index.
type appliedIndex struct{ *RaftState }

func (appliedIndex) Apply(_, _ uint64, _ []byte, _ raftgroup.Waiter) error { return nil }
func (appliedIndex) ClientError(err error) error                           { return err }
func (m appliedIndex) Advance(index, term uint64, _ *raftgroup.Configuration) {
	m.SetApplied(index, term)
}

// readOutcome holds the results of RaftState.Begin.
type readOutcome struct {
	decision readDecision
	grant    ReadGrant
}

// readsNow returns the outcome of a read that may proceed immediately at level.
func readsNow(level wire.Consistency) readOutcome {
	return readOutcome{readNow, ReadGrant{Recheck: true, Level: level}}
}

// waitsFor returns the outcome of a read that must first wait, and is then served at level.
func waitsFor(level wire.Consistency) readOutcome {
	return readOutcome{readWait, ReadGrant{Wait: true, Level: level}}
}

// checkBegin calls r.Begin(level, arg) and compares the outcome with want.
func checkBegin(t *testing.T, r *RaftState, level wire.Consistency, arg uint64, want readOutcome) {
	t.Helper()
	decision, grant := r.Begin(level, arg)
	if decision == readNow {
		grant.mark = 0 // used only by End
	}
	if got := (readOutcome{decision, grant}); got != want {
		t.Errorf("Begin(%v, %d) = %+v, want %+v", level, arg, got, want)
	}
}

func TestReadState_EachLevelHasItsConditions(t *testing.T) {
	notLeader := readOutcome{decision: readNotLeader}
	notHere := readOutcome{decision: readNotHere}

	t.Run("linearizable needs the leader", func(t *testing.T) {
		checkBegin(t, stateWith(followerStatus), wire.Linearizable, noArg, notLeader)
		checkBegin(t, stateWith(leaderStatus), wire.Linearizable, noArg, waitsFor(wire.Linearizable))
	})

	t.Run("linearizable waits during a leader transfer", func(t *testing.T) {
		r := stateWith(nil)
		// Reads may wait until readTime, but are redirected as soon as the new leader is known.
		r.BeginTransfer(readTime)
		checkBegin(t, r, wire.Linearizable, noArg, waitsFor(wire.Linearizable))
		r.leaderUnknown = hasKnownLeader
		checkBegin(t, r, wire.Linearizable, noArg, notLeader)

		// Once the transfer's deadline has passed, reads no longer wait.
		overdue := stateWith(nil)
		overdue.BeginTransfer(readTime - 1)
		checkBegin(t, overdue, wire.Linearizable, noArg, notLeader)
	})

	t.Run("only lease reads use the lease", func(t *testing.T) {
		checkBegin(t, stateWith(leaderStatus), wire.Lease, noArg, waitsFor(wire.Linearizable))
		checkBegin(t, leaderWithLease(t), wire.Lease, noArg, readsNow(wire.Lease))
		checkBegin(t, leaderWithLease(t), wire.Linearizable, noArg, waitsFor(wire.Linearizable))
	})

	t.Run("lease read waits until committed entries are applied", func(t *testing.T) {
		r := leaderWithLease(t)
		catchesUp := waitsFor(wire.Lease)
		// Commit one more entry without applying it. The grant's mark is the index to wait for.
		catchesUp.grant.mark = r.shared.Commit.Add(1)
		checkBegin(t, r, wire.Lease, noArg, catchesUp)
	})

	t.Run("time spent suspended counts against the lease", func(t *testing.T) {
		r := leaderWithLease(t)
		// Only the wall clock advances while a machine is suspended.
		r.now = func() raftgroup.Instant { return raftgroup.Instant{Monotonic: readTime, Wall: readTime + 2000} }
		checkBegin(t, r, wire.Lease, noArg, waitsFor(wire.Linearizable))
		checkBegin(t, r, wire.Bounded, 1000, waitsFor(wire.Bounded))
	})

	t.Run("local needs a replica with data", func(t *testing.T) {
		checkBegin(t, stateWith(followerStatus), wire.Local, noArg, readsNow(wire.Local))
		checkBegin(t, stateWith(emptyStatus), wire.Local, noArg, notHere)
		checkBegin(t, stateWith(&raftgroup.Status{Conf: oneVoter, Installing: true}), wire.Local, noArg, notHere)

		startedEmpty := stateWith(nil)
		startedEmpty.Start(0, 0, &raftgroup.Configuration{}, 0)
		checkBegin(t, startedEmpty, wire.Local, noArg, notHere)

		replaced := stateWith(followerStatus)
		replaced.BeginReplace()
		checkBegin(t, replaced, wire.Local, noArg, notHere)
	})

	t.Run("session needs the index that the client has seen", func(t *testing.T) {
		const applied = 7
		r := stateWith(nil)
		r.Start(applied, 1, &raftgroup.Configuration{Voters: []uint64{1}}, 0)
		checkBegin(t, r, wire.SessionReads, applied, readsNow(wire.SessionReads))

		catchesUp := waitsFor(wire.SessionReads)
		catchesUp.grant.mark = applied + 1
		checkBegin(t, r, wire.SessionReads, applied+1, catchesUp)
	})

	t.Run("bounded needs a known age within the bound", func(t *testing.T) {
		const ageMs, anyAge = 50, 1 << 40
		r := stateWith(followerStatus)
		// The replica has never been known to be up to date, so no bound is large enough.
		checkBegin(t, r, wire.Bounded, anyAge, waitsFor(wire.Bounded))
		r.shared.FreshAt.Advance(instant(readTime - ageMs))
		checkBegin(t, r, wire.Bounded, ageMs, readsNow(wire.Bounded))
		checkBegin(t, r, wire.Bounded, ageMs-1, waitsFor(wire.Bounded))
	})
}

// End must invalidate a read if the replica's data was replaced or dropped while the read was in
// progress. Losing leadership alone does not invalidate it.
func TestReadState_ResultIsReturnedOnlyIfTheGrantStillHolds(t *testing.T) {
	// check begins a read on a leader, applies the events while the read is in progress, and
	// verifies the result of End.
	check := func(level wire.Consistency, want bool, events ...func(*RaftState)) {
		t.Helper()
		r := leaderWithLease(t)
		decision, grant := r.Begin(level, noArg)
		if decision != readNow {
			t.Fatalf("Begin(%v) = %d, want readNow", level, decision)
		}
		for _, event := range events {
			event(r)
		}
		if got := r.End(grant); got != want {
			t.Errorf("End() at level %v = %v, want %v", level, got, want)
		}
	}
	stepDown := func(r *RaftState) { r.SetStatus(followerStatus) }
	installSnapshot := func(r *RaftState) { r.BeginReplace() }
	drop := func(r *RaftState) { r.Drop() }

	for _, level := range []wire.Consistency{wire.Lease, wire.Local} {
		check(level, true)
		check(level, true, stepDown)
		check(level, false, installSnapshot)
		// stepDown makes the replica readable again, but End must still notice the replacement.
		check(level, false, installSnapshot, stepDown)
		check(level, false, drop)
	}
}

func TestReadState_ReadChecksDoNotAllocate(t *testing.T) {
	r := leaderWithLease(t)
	for _, level := range []wire.Consistency{wire.Linearizable, wire.Lease, wire.SessionReads, wire.Bounded, wire.Local} {
		allocs := testing.AllocsPerRun(100, func() {
			_, g := r.Begin(level, noArg)
			r.End(g)
		})
		if allocs != 0 {
			t.Errorf("a read at level %v allocates %v times, want 0", level, allocs)
		}
	}
}

func BenchmarkReadState(b *testing.B) {
	for _, level := range []wire.Consistency{wire.Lease, wire.Local} {
		b.Run(fmt.Sprintf("level=%d", level), func(b *testing.B) {
			r := leaderWithLease(b)
			b.ReportAllocs()
			for b.Loop() {
				_, g := r.Begin(level, noArg)
				r.End(g)
			}
		})
	}
}

func TestIsInherited_CoversTheTermsBeforeTheFirstKnownLeader(t *testing.T) {
	r := &RaftState{}
	for _, step := range []struct {
		term, leader  uint64
		wantInherited uint64 // the highest inherited term up to 9
	}{
		{term: 4, wantInherited: 9},
		{term: 5, leader: 2, wantInherited: 4},
		{term: 7, leader: 3, wantInherited: 4},
	} {
		r.SetStatus(&raftgroup.Status{Term: step.term, Leader: step.leader, Conf: new(raftgroup.Configuration)})
		for term := range uint64(10) {
			if got := r.isInherited(term); got != (term <= step.wantInherited) {
				t.Errorf("in term %d with leader %d, isInherited(%d) = %v", step.term, step.leader, term, got)
			}
		}
	}
}
