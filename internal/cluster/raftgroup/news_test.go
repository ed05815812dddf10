package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ackUpTo makes replica id acknowledge the log up to index.
func (b *byHand) ackOf(id, index uint64) {
	b.t.Helper()
	m := newMessage(raftpb.MsgAppResp, id, b.status().Term)
	m.Index = proto.Uint64(index)
	b.hear(m)
	b.work()
}

// propose makes the leader append an entry, and returns the entry's index.
func (b *byHand) propose(value string) uint64 {
	b.t.Helper()
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", value)})
	b.work()
	return b.status().Last
}

// sentNotices consumes the sent appends. It returns the commit indexes in the empty ones, by
// recipient.
func (b *byHand) newsTo() map[uint64][]uint64 {
	news := map[uint64][]uint64{}
	for _, m := range b.sent(raftpb.MsgApp) {
		if len(m.GetEntries()) == 0 {
			news[m.GetTo()] = append(news[m.GetTo()], m.GetCommit())
		}
	}
	return news
}

// leading returns the leader of a group of three in which all replicas are up to date.
func leading(t *testing.T) *byHand {
	b := newByHand(t, voters(3), nil)
	b.lead()
	b.acksOf(2, 3)
	b.newsTo()
	return b
}

func TestCommitNotice_CommitOfTheNewestEntryIsSentImmediately(t *testing.T) {
	b := leading(t)
	index := b.propose("a")
	b.newsTo()
	b.ackOf(2, index)
	if news := b.newsTo(); len(news[2]) != 1 || len(news[3]) != 1 || news[2][0] != index || news[3][0] != index {
		t.Errorf("commit notices = %v, want %d once for each follower", news, index)
	}
}

func TestCommitNotice_NewsOfACommitWaitForThoseOfTheEntriesBehindIt(t *testing.T) {
	b := leading(t)
	first := b.propose("a")
	second := b.propose("b")
	b.newsTo()
	b.ackOf(2, first)
	if news := b.newsTo(); len(news) != 0 {
		t.Errorf("commit notices = %v while an entry is uncommitted, want none", news)
	}
	b.ackOf(3, second)
	if news := b.newsTo(); len(news[2]) != 1 || news[2][0] != second {
		t.Errorf("commit notices = %v, want only %d for replica 2", news, second)
	}
}

// Later entries may never commit, and when the in-flight window is full, commit notices may be the
// only appends for a long time. They must not be skipped indefinitely.
func TestCommitNotice_TwoInARowAreNeverBothSkipped(t *testing.T) {
	b := leading(t)
	first := b.propose("a")
	second := b.propose("b")
	b.propose("c")
	b.newsTo()
	b.ackOf(2, first)
	b.ackOf(2, second)
	if news := b.newsTo(); len(news[3]) != 1 || news[3][0] != second {
		t.Errorf("commit notices = %v, want only %d for replica 3", news, second)
	}
}

// An empty append that does not advance the commit index must still be sent, because it makes the
// follower resend a lost acknowledgement.
func TestCommitNotice_FollowerIsAskedForALostAcknowledgement(t *testing.T) {
	b := leading(t)
	b.propose("a")
	for range 3 {
		b.newsTo()
		b.sent(raftpb.MsgHeartbeat)
		b.pass(200)
		b.beat()
		if news := b.newsTo(); len(news[2]) == 0 {
			t.Fatal("no empty append was sent to a live follower that is behind")
		}
	}
}

func TestCommitNotice_AppendInTheSameBreathCarriesTheNews(t *testing.T) {
	b := leading(t)
	index := b.propose("a")
	b.newsTo()
	m := newMessage(raftpb.MsgAppResp, 2, b.status().Term)
	m.Index = proto.Uint64(index)
	b.hear(m)
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "b")})
	b.work()
	for _, m := range b.sent(raftpb.MsgApp) {
		if len(m.GetEntries()) != 1 || m.GetCommit() != index {
			t.Errorf("an append has %d entries and commit index %d, want a single append with the new "+
				"entry and the new commit index", len(m.GetEntries()), m.GetCommit())
		}
	}
}
