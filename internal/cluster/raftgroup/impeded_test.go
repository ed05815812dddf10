package raftgroup

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// These tests cover a leader whose heartbeats succeed but whose entries never commit (see
// impeded.go). It must step down after impededMs. Its node is then "impeded" for a while, and
// campaigns only if the group stays without a leader for leaderlessMs.
//
// That period is called the pause. It lasts firstPauseMs (10 s) and doubles after each further
// failure. impededMs and leaderlessMs are both 3 s.
//
// The harness (see harness_test.go) runs replica 1 of three voters, and the test plays the others.
// becomeLeader wins an election, and ack makes replica 2 acknowledge the whole log. runTicks
// advances the clock by a number of milliseconds, with 50 to a tick. b.out holds the messages that
// the replica has sent, so a pre-vote there shows that it is campaigning.

// runHeartbeatsOnly advances the clock while replica 2 responds to heartbeats but to nothing else,
// as if the network dropped large packets.
func (b *harness) runHeartbeatsOnly(ms int64) {
	for end := b.now + ms; b.now < end; {
		b.runTicks(50)
		b.ackHeartbeats()
	}
}

func isPreVote(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgPreVote }

// The leader fails to commit twice, and the second pause must be twice as long as the first.
func TestLeader_StepsDownWithBackoffIfItCannotCommit(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(1000)
	for _, pause := range []int64{firstPauseMs, 2 * firstPauseMs} {
		b.becomeLeader()
		b.ack()
		// An idle leader has nothing to commit, so it must stay.
		b.runHeartbeatsOnly(2 * impededMs)
		if !b.status().Leads || b.h.Impeded() {
			t.Fatal("the leader stepped down although it had nothing to commit")
		}
		if !b.h.Propose(Proposal{Group: testGroup, Entry: make([]byte, 16)}) {
			t.Fatal("Propose() = false on the leader, want true")
		}
		// No follower acknowledges the new entry. The leader must step down, but only after
		// impededMs.
		b.runHeartbeatsOnly(impededMs / 2)
		if !b.status().Leads {
			t.Fatal("the leader stepped down before impededMs had passed")
		}
		for end := b.now + impededMs; b.status().Leads && b.now < end; {
			b.runHeartbeatsOnly(50)
		}
		if b.status().Leads || !b.h.Impeded() {
			t.Fatal("the leader did not step down and pause although it cannot commit")
		}
		b.out = nil
		// The replica must wait leaderlessMs for another leader, and then campaign despite the
		// pause.
		b.runHeartbeatsOnly(leaderlessMs - 100)
		if slices.ContainsFunc(b.out, isPreVote) {
			t.Fatal("the replica campaigned before the other replicas had time to elect a leader")
		}
		b.runHeartbeatsOnly(leaderlessMs)
		if !slices.ContainsFunc(b.out, isPreVote) {
			t.Fatal("the replica did not campaign although the group remained leaderless")
		}
		// About 2*leaderlessMs of the pause have passed. Advance to shortly before its end, and
		// then beyond it.
		b.runHeartbeatsOnly(pause - 2*leaderlessMs - 500)
		if !b.h.Impeded() {
			t.Fatalf("Impeded() = false before the end of a %d ms pause, want true", pause)
		}
		b.runHeartbeatsOnly(4 * impededMs)
		if b.h.Impeded() {
			t.Fatalf("Impeded() = true after the end of a %d ms pause, want false", pause)
		}
	}
}

// Each new term shows that another replica is electable, so it restarts the leaderlessMs timer.
func TestLeader_StaysPausedDuringSplitVotes(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(1000)
	b.becomeLeader()
	b.ack()
	b.h.Propose(Proposal{Group: testGroup, Entry: make([]byte, 16)})
	for b.status().Leads {
		b.runHeartbeatsOnly(50)
	}
	b.out = nil
	for range 3 {
		b.runHeartbeatsOnly(leaderlessMs / 2)
		b.receive(newMessage(raftpb.MsgVote, 2, b.status().Term+1)) // an election that nobody wins
		b.work()
	}
	if slices.ContainsFunc(b.out, isPreVote) {
		t.Error("the replica campaigned although another replica is electable")
	}
}
