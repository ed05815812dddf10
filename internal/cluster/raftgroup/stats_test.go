package raftgroup_test

import (
	"testing"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// The statistics must accurately reflect each stage of a failover in a simulated group of three:
// the initial election, the leader's isolation, the new election, recovery, and a transfer. A
// laggard is a follower that is not caught up.
func TestStats_CountersShowTheOutcomeOfAFailover(t *testing.T) {
	// Elect a leader among 3 voters, with no spare nodes and seed 7. The argument of run is
	// simulated time in milliseconds.
	c := newWorld(t, 3, 0, 7)
	l := c.waitForLeader()
	c.run(500)
	if s := l.host.Stats(); s.Leaders != 1 || s.Followers != 0 || s.ElectionsWon != 1 || s.Elections < 1 || s.LeaderChanges < 1 || s.Laggards != 0 {
		t.Errorf("leader's Stats() = %+v, want one leader that won one election and no laggards", s)
	}
	// Complete one write and one read. The read needs one round of messages to confirm the
	// leadership.
	var committedWrite, lostWrite fakeWaiter
	l.host.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v"), Waiter: &committedWrite})
	c.run(300)
	l.host.Read(testGroup, &nopWaiter{})
	c.run(300)
	if s := l.host.Stats(); s.Applied != 1 || s.Rejected+s.Unknown != 0 || s.ReadRounds != 1 ||
		s.ReadRoundsOK != 1 || s.LogMemoryBytes == 0 || s.ApplyLag != 0 || s.ProposalsPending != 0 {
		t.Errorf("after a write and a read, Stats() = %+v, want one applied write, one confirmed round and "+
			"nothing pending", s)
	}
	if got := l.host.PendingBytes(); got != 0 {
		t.Errorf("PendingBytes() = %d with no writes in flight, want 0", got)
	}

	c.isolate(l, true)
	// The isolated leader still accepts a write and a read, but can complete neither.
	l.host.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "lost"), Waiter: &lostWrite})
	l.host.Read(testGroup, &nopWaiter{})
	c.run(100)
	if s := l.host.Stats(); s.ProposalsPending != 1 || s.ReadsPending != 1 {
		t.Errorf("Stats() = %+v, want one pending proposal and one pending read", s)
	}
	// A write with AckEarly is acknowledged without a quorum, but its bytes remain pending because
	// it is not committed.
	early := fakeWaiter{early: true}
	l.host.Propose(Proposal{
		Group: testGroup, Entry: putEntry("k", "lost as well"), Waiter: &early, Early: statemachine.AckEarly,
	})
	c.run(100)
	if got, want := l.host.PendingBytes(), len(putEntry("k", "lost"))+len(putEntry("k",
		"lost as well")); got != int64(want) {
		t.Errorf("PendingBytes() = %d, want %d, which includes the write that was acknowledged early", got, want)
	}
	// The leader steps down for lack of a quorum, and fails the pending requests.
	c.run(5000)
	if got := l.host.PendingBytes(); got != 0 {
		t.Errorf("PendingBytes() = %d on the isolated leader, want 0", got)
	}
	if s := l.host.Stats(); s.LeadsLost != 1 || s.Leaderless != 1 || s.Unknown+s.Rejected != 1 ||
		s.ReadsFailed != 1 || s.ProposalsPending+s.ReadsPending != 0 {
		t.Errorf("isolated leader's Stats() = %+v, want one lost leadership, one failed write, one failed "+
			"read and nothing pending", s)
	}
	// The other two nodes have elected a new leader, which counts the isolated node as a laggard.
	next := c.waitForLeader()
	if s := next.host.Stats(); next == l || s.ElectionsWon != 1 || s.Laggards != 1 {
		t.Errorf("new leader's Stats() = %+v, want one election won and one laggard", s)
	}
	// Reconnect the old leader and let it catch up.
	c.isolate(l, false)
	c.run(2000)
	if s := next.host.Stats(); s.Laggards != 0 || s.MaxLag != 0 {
		t.Errorf("after reconnecting, Stats() = %+v, want no lag", s)
	}
	// Transfer leadership back. A voluntary transfer also counts as a lost leadership.
	next.host.Transfer(testGroup, l.replica())
	c.run(1000)
	if s := next.host.Stats(); s.Transfers != 1 || s.LeadsLost != 1 || s.Followers != 1 {
		t.Errorf("after the transfer, Stats() = %+v, want one transfer, one lost leadership and one follower", s)
	}
}

// fakeWaiter is a Waiter that records its results and outcome.
type fakeWaiter struct {
	results []command.Result
	done    bool
	err     error
	early   bool
}

func (w *fakeWaiter) Result(_ int, r *command.Result) { w.results = append(w.results, *r) }
func (w *fakeWaiter) Done()                           { w.done = true }
func (w *fakeWaiter) Failed(err error)                { w.err = err }
func (w *fakeWaiter) AckedByLeader()                  { w.early = true }

func putEntry(k, v string) []byte {
	return command.AppendPut(command.Begin(nil), []byte(k), []byte(v), command.PutOp{})
}

// A write with Proposal.Early is acknowledged without a quorum and is marked as such. An ordinary
// write waits for the quorum.
func TestStats_EarlyWriteDoesNotWaitForAQuorum(t *testing.T) {
	// Use 3 voters, no spare nodes and seed 5, and isolate the leader so that it cannot reach a
	// quorum.
	c := newWorld(t, 3, 0, 5)
	l := c.waitForLeader()
	c.run(500)
	c.isolate(l, true)
	var early, ordinary fakeWaiter
	l.host.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v"), Waiter: &early, Early: statemachine.AckEarly})
	l.host.Propose(Proposal{Group: testGroup, Entry: putEntry("k2", "v"), Waiter: &ordinary})
	c.run(150)
	if !early.done || !early.early || len(early.results) != 1 || early.results[0].Version == 0 {
		t.Errorf("early write = %+v, want it acknowledged by the leader with one result and a version", early)
	}
	if ordinary.done {
		t.Error("an ordinary write was acknowledged without a quorum")
	}
}

type nopWaiter struct{}

func (*nopWaiter) Done()        {}
func (*nopWaiter) Failed(error) {}
