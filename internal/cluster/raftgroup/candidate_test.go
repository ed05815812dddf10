package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// candidate returns a replica that is campaigning in term 2 and whose disk is stalled.
func candidate(t *testing.T) *byHand {
	t.Helper()
	b := newByHand(t, voters(3), nil)
	b.slow = true
	for range 100 {
		b.pass(50)
		if len(b.sent(raftpb.MsgPreVote)) > 0 {
			b.hear(newMessage(raftpb.MsgPreVoteResp, 2, 2))
			b.work()
			return b
		}
	}
	t.Fatal("it does not want to stand for election")
	return nil
}

// A candidate can win with the votes of other replicas alone, so it must not request them until its
// own vote is durable. Otherwise it could become the leader, crash, and restart with no record of
// that term. A voter that had heard nothing in the meantime could elect it again in the same term.
// It would then append different entries with the same indexes and term, and a replica holding the
// original entries would acknowledge them as matching.
func TestCandidate_ReplicaAsksForVotesOnceItsOwnIsOnDisk(t *testing.T) {
	b := candidate(t)
	if asked := b.sent(raftpb.MsgVote); len(asked) > 0 {
		t.Fatalf("it has asked for %d votes in a term that is not on disk", len(asked))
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
		t.Fatalf("its vote is not recorded: %+v", b.records)
	}
	b.h.Persisted(b.h.batch)
	b.work()
	if asked := b.sent(raftpb.MsgVote); len(asked) != 2 || asked[0].GetTerm() != 2 {
		t.Fatalf("asked: %v", asked)
	}
	b.hear(newMessage(raftpb.MsgVoteResp, 3, 2))
	if b.work(); !b.status().Leads {
		t.Error("it does not lead by its own vote and another one")
	}
}

// If another replica has won the election by the time the candidate's vote is durable, the delayed
// vote requests must be discarded.
func TestCandidate_WhoDoesNotStandAnyMoreAsksForNoVotes(t *testing.T) {
	b := candidate(t)
	m := newMessage(raftpb.MsgHeartbeat, 3, 2)
	m.Commit = proto.Uint64(1)
	b.hear(m)
	b.work()
	b.h.Persisted(b.h.batch)
	b.work()
	if asked := b.sent(raftpb.MsgVote); len(asked) > 0 || b.status().Leader != 3 {
		t.Errorf("it has asked for %d votes beside a leader: %+v", len(asked), b.status())
	}
}

// Pre-vote keeps an isolated replica from increasing its term. With a higher term, it would force a
// healthy leader to step down when it reconnected.
func TestCandidate_IsolatedReplicaKeepsItsTerm(t *testing.T) {
	b := newByHand(t, voters(3), nil)
	term := b.status().Term
	for range 100 {
		b.pass(50)
	}
	if now := b.status().Term; now != term {
		t.Errorf("it has gone from term %d to %d alone", term, now)
	}
	if len(b.sent(raftpb.MsgPreVote)) == 0 {
		t.Error("it does not ask whether it could win")
	}
}
