package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// These tests cover commit notices, the empty appends with which a leader announces a new commit
// index. The leader skips a notice if another append will soon carry the same information (see
// commit_notices.go). The harness runs the leader as replica 1, and the test plays followers 2 and 3.

// ackUpTo makes replica id acknowledge the log up to index.
func (b *harness) ackUpTo(id, index uint64) {
	b.t.Helper()
	m := newMessage(raftpb.MsgAppResp, id, b.status().Term)
	m.Index = proto.Uint64(index)
	b.receive(m)
	b.work()
}

// propose makes the leader append an entry, and returns the entry's index.
func (b *harness) propose(value string) uint64 {
	b.t.Helper()
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", value)})
	b.work()
	return b.status().Last
}

// sentNotices consumes the sent appends. It returns the commit indexes in the empty ones, by
// recipient.
func (b *harness) sentNotices() map[uint64][]uint64 {
	notices := map[uint64][]uint64{}
	for _, m := range b.takeSent(raftpb.MsgApp) {
		if len(m.GetEntries()) == 0 {
			notices[m.GetTo()] = append(notices[m.GetTo()], m.GetCommit())
		}
	}
	return notices
}

// newSyncedLeader returns the leader of a group of three in which all replicas are up to date.
func newSyncedLeader(t *testing.T) *harness {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ackFrom(2, 3)
	b.sentNotices()
	return b
}

func TestCommitNotice_CommitOfTheNewestEntryIsSentImmediately(t *testing.T) {
	b := newSyncedLeader(t)
	index := b.propose("a")
	b.sentNotices()
	b.ackUpTo(2, index)
	if notices := b.sentNotices(); len(notices[2]) != 1 || len(notices[3]) != 1 ||
		notices[2][0] != index || notices[3][0] != index {
		t.Errorf("commit notices = %v, want %d once for each follower", notices, index)
	}
}

func TestCommitNotice_IsSkippedWhileLaterEntriesAreUncommitted(t *testing.T) {
	b := newSyncedLeader(t)
	first := b.propose("a")
	second := b.propose("b")
	b.sentNotices()
	b.ackUpTo(2, first)
	if notices := b.sentNotices(); len(notices) != 0 {
		t.Errorf("commit notices = %v while an entry is uncommitted, want none", notices)
	}
	// Committing the last entry leaves no later append to carry the index, so a notice must be
	// sent.
	b.ackUpTo(3, second)
	if notices := b.sentNotices(); len(notices[2]) != 1 || notices[2][0] != second {
		t.Errorf("commit notices = %v, want only %d for replica 2", notices, second)
	}
}

// Later entries may never commit, and when the in-flight window is full, commit notices may be the
// only appends for a long time. They must not be skipped indefinitely.
func TestCommitNotice_TwoInARowAreNeverBothSkipped(t *testing.T) {
	b := newSyncedLeader(t)
	first := b.propose("a")
	second := b.propose("b")
	b.propose("c")
	b.sentNotices()
	b.ackUpTo(2, first)
	// The third entry is still uncommitted, but the previous notice was skipped, so this one must
	// be sent.
	b.ackUpTo(2, second)
	if notices := b.sentNotices(); len(notices[3]) != 1 || notices[3][0] != second {
		t.Errorf("commit notices = %v, want only %d for replica 3", notices, second)
	}
}

// An empty append that does not advance the commit index must still be sent, because it makes the
// follower resend a lost acknowledgement.
func TestCommitNotice_FollowerIsAskedForALostAcknowledgement(t *testing.T) {
	b := newSyncedLeader(t)
	b.propose("a")
	for range 3 {
		b.sentNotices()
		b.takeSent(raftpb.MsgHeartbeat)
		b.runTicks(200)
		b.ackHeartbeats()
		if notices := b.sentNotices(); len(notices[2]) == 0 {
			t.Fatal("no empty append was sent to a live follower that is behind")
		}
	}
}

func TestCommitNotice_IsMergedIntoTheNextAppend(t *testing.T) {
	b := newSyncedLeader(t)
	index := b.propose("a")
	b.sentNotices()
	m := newMessage(raftpb.MsgAppResp, 2, b.status().Term)
	m.Index = proto.Uint64(index)
	b.receive(m)
	// The acknowledgement and this proposal are processed in the same Work, so one append can carry
	// both the commit index and the entry.
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "b")})
	b.work()
	for _, m := range b.takeSent(raftpb.MsgApp) {
		if len(m.GetEntries()) != 1 || m.GetCommit() != index {
			t.Errorf("an append has %d entries and commit index %d, want a single append with the new "+
				"entry and the new commit index", len(m.GetEntries()), m.GetCommit())
		}
	}
}
