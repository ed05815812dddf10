package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// These tests cover elections from the candidate's side. They use a harness, in which the replica
// under test has ID 1 and the test plays replicas 2 and 3. The arguments of newMessage are the
// type, the sender and the term, and runTicks takes milliseconds, with 50 to a tick.

// newCandidate returns a replica that is campaigning in term 2. Its disk is stalled, so its records
// become durable only when the test calls Host.Persisted.
func newCandidate(t *testing.T) *harness {
	t.Helper()
	b := newHarness(t, voters(3), nil)
	b.slowDisk = true
	for range 100 {
		b.runTicks(50)
		if len(b.takeSent(raftpb.MsgPreVote)) > 0 {
			b.receive(newMessage(raftpb.MsgPreVoteResp, 2, 2))
			b.work()
			return b
		}
	}
	t.Fatal("the replica did not send a pre-vote within 100 ticks")
	return nil
}

// A candidate can win with the votes of other replicas alone, so it must not request them until its
// own vote is durable. Otherwise it could become the leader, crash, and restart with no record of
// that term. A voter that had heard nothing in the meantime could elect it again in the same term.
// It would then append different entries with the same indexes and term, and a replica holding the
// original entries would acknowledge them as matching.
func TestCandidate_RequestsVotesOnlyAfterItsOwnVoteIsDurable(t *testing.T) {
	b := newCandidate(t)
	if requests := b.takeSent(raftpb.MsgVote); len(requests) > 0 {
		t.Fatalf("sent %d vote requests before the term was durable, want 0", len(requests))
	}
	recorded := false
	for i := range b.records {
		if b.records[i].Type != RecordState {
			continue
		}
		hard, err := decodeHardState(&b.records[i])
		if err != nil {
			t.Fatal(err)
		}
		recorded = hard.Term == 2 && hard.Vote == 1
	}
	if !recorded {
		t.Fatalf("records = %+v, want a hard state with a vote for replica 1 in term 2", b.records)
	}
	b.h.Persisted(b.h.batch)
	b.work()
	if requests := b.takeSent(raftpb.MsgVote); len(requests) != 2 || requests[0].GetTerm() != 2 {
		t.Fatalf("vote requests = %v, want two for term 2", requests)
	}
	// Replica 3's vote and the candidate's own vote form a majority.
	b.receive(newMessage(raftpb.MsgVoteResp, 3, 2))
	if b.work(); !b.status().Leads {
		t.Error("the replica is not the leader after receiving a majority of votes")
	}
}

// If another replica has won the election by the time the candidate's vote is durable, the delayed
// vote requests must be discarded.
func TestCandidate_DropsDelayedVoteRequestsAfterLosing(t *testing.T) {
	b := newCandidate(t)
	// A heartbeat shows that replica 3 has won term 2.
	m := newMessage(raftpb.MsgHeartbeat, 3, 2)
	m.Commit = proto.Uint64(1)
	b.receive(m)
	b.work()
	b.h.Persisted(b.h.batch)
	b.work()
	if requests := b.takeSent(raftpb.MsgVote); len(requests) > 0 || b.status().Leader != 3 {
		t.Errorf("sent %d vote requests with status %+v, want no requests and leader 3", len(requests), b.status())
	}
}

// Pre-vote keeps an isolated replica from increasing its term. With a higher term, it would force a
// healthy leader to step down when it reconnected.
func TestCandidate_IsolatedReplicaKeepsItsTerm(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.status().Term
	for range 100 {
		b.runTicks(50)
	}
	if got := b.status().Term; got != term {
		t.Errorf("the isolated replica moved from term %d to %d, want no change", term, got)
	}
	if len(b.takeSent(raftpb.MsgPreVote)) == 0 {
		t.Error("the isolated replica sent no pre-vote requests")
	}
}
