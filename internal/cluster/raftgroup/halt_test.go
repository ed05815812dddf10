package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// These tests check that a follower halts when its committed entries conflict with the leader's log
// (see halt.go). Terms alone do not reveal every conflict, so the leader also sends a summary of
// its timeline history. A timeline is an ID for a stretch of the log, and the history lists the
// index at which each timeline starts. Two logs conflict if the same index is on different
// timelines.
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and takeSent returns the messages of one type
// that it has sent. The arguments of newMessage are the type, the sender and the term.
// receiveAppend takes the sender, its term, the preceding index and term, the commit index, and the
// term of each entry.

// fixedHistory is a History that is backed by a constant list of timelines.
type fixedHistory changelog.TimelineHistory

func (fixedHistory) Refresh()          {}
func (h fixedHistory) Summary() []byte { return changelog.TimelineHistory(h).Append(nil) }

func (h fixedHistory) Contradicts(summary []byte, applied uint64) bool {
	return changelog.TimelineHistory(h).Contradicts(changelog.DecodeTimelineHistory(summary), applied)
}

// followerWithHistory returns a follower that has committed indexes 2 through 4 in term 2 and has
// an uncommitted entry at index 5. It is on timeline 7, which starts at index 2.
func followerWithHistory(t *testing.T) *harness {
	b := newHarness(t, voters(3), func(c *RaftConfig) {
		c.History = fixedHistory{{Timeline: 1}, {Timeline: 7, From: 2}}
	})
	// Leader 2 of term 2 appends four entries in term 2 after index 1 (term 1), with commit index 4.
	b.receiveAppend(2, 2, 1, 1, 4, 2, 2, 2, 2)
	b.work()
	b.out = nil
	return b
}

func TestHalt_OnlyIfCommittedEntriesContradictTheLeader(t *testing.T) {
	// withHistory delivers an empty MsgApp from replica 3 whose terms match the follower's log, and
	// whose summary lists the given timelines.
	withHistory := func(l ...changelog.Branch) func(*harness) {
		return func(b *harness) {
			m := newMessage(raftpb.MsgApp, 3, 2)
			m.Index = new(uint64(5))
			m.LogTerm = new(uint64(2))
			m.Context = changelog.TimelineHistory(l).Append(nil)
			b.receive(m)
		}
	}
	type branch = changelog.Branch
	// msgApp describes an append whose entries follow index prev, which has term prevTerm.
	type msgApp struct {
		term, prev, prevTerm, commit uint64
		entryTerms                   []uint64
	}
	// appendFrom3 delivers a MsgApp from replica 3.
	appendFrom3 := func(m msgApp) func(*harness) {
		return func(b *harness) { b.receiveAppend(3, m.term, m.prev, m.prevTerm, m.commit, m.entryTerms...) }
	}
	for _, test := range []struct {
		name  string
		event func(*harness)
		halts bool
	}{
		{"the same entries again",
			appendFrom3(msgApp{term: 3, prev: 1, prevTerm: 1, commit: 4, entryTerms: []uint64{2, 2, 2, 3}}), false},
		{"a different uncommitted entry",
			appendFrom3(msgApp{term: 3, prev: 4, prevTerm: 2, commit: 4, entryTerms: []uint64{3}}), false},
		{"a leader from an earlier term",
			appendFrom3(msgApp{term: 1, prev: 1, prevTerm: 1, commit: 1, entryTerms: []uint64{1, 1}}), false},
		{"a different committed entry",
			appendFrom3(msgApp{term: 3, prev: 3, prevTerm: 2, commit: 4, entryTerms: []uint64{3}}), true},
		{"a different entry before the append",
			appendFrom3(msgApp{term: 3, prev: 3, prevTerm: 3, commit: 4}), true},
		// Terms never decrease along a log, so a log with term 1 at index 9 cannot have term 2 at
		// index 4.
		{"an older term after the committed entries",
			appendFrom3(msgApp{term: 3, prev: 9, prevTerm: 1, commit: 4}), true},
		{"the same timeline", withHistory(branch{Timeline: 7, From: 2}, branch{Timeline: 8, From: 5}), false},
		{"a leader that has applied fewer entries", withHistory(branch{Timeline: 1}), false},
		{"a timeline history that starts later", withHistory(branch{Timeline: 8, From: 9}), false},
		{"the same term on another timeline", withHistory(branch{Timeline: 1}, branch{Timeline: 8, From: 2}), true},
		// The leader of term 3 sends a snapshot at index 20 in term 3. It conflicts only if
		// timeline 8 starts at or before the follower's commit index, 4.
		{"a snapshot from the same history", func(b *harness) {
			b.h.CheckSnapshot(testGroup, 3, 20, 3,
				fixedHistory{{Timeline: 7, From: 2}, {Timeline: 8, From: 5}}.Summary())
		}, false},
		{"a snapshot from a different history", func(b *harness) {
			b.h.CheckSnapshot(testGroup, 3, 20, 3, fixedHistory{{Timeline: 1}, {Timeline: 8, From: 4}}.Summary())
		}, true},
	} {
		b := followerWithHistory(t)
		test.event(b)
		b.work()
		if got := b.status().Halted; got != test.halts {
			t.Errorf("%s: Halted = %v, want %v", test.name, got, test.halts)
		}
	}
}

// A second leader in term 2 sends its first append before it has applied anything on its own
// timeline, so the summary cannot reveal the conflict. The follower must not acknowledge that
// append.
func TestHalt_AppendWithAnOutdatedSummaryIsNotAcknowledged(t *testing.T) {
	// With commit index 1, the summary predates the follower's committed entries. With 4, it covers
	// them.
	for commit, wantResponses := range map[uint64]int{1: 0, 4: 1} {
		b := followerWithHistory(t)
		m := newMessage(raftpb.MsgApp, 3, 2)
		m.Index = new(uint64(1))
		m.LogTerm = new(uint64(1))
		m.Commit = &commit
		m.Context = fixedHistory{{Timeline: 1}}.Summary()
		b.receive(m)
		b.work()
		if got := len(b.takeSent(raftpb.MsgAppResp)); got != wantResponses {
			t.Errorf("an append with commit index %d received %d responses, want %d", commit, got, wantResponses)
		}
	}
}

func TestHalt_ReplicaSendsAndStoresNothing(t *testing.T) {
	b := followerWithHistory(t)
	b.h.Halt(testGroup)
	b.records = nil
	// An append, an election timeout, a vote request and a snapshot must all have no effect.
	b.receiveAppend(2, 2, 5, 2, 6, 2)
	b.runTicks(5000)
	b.receive(newMessage(raftpb.MsgVote, 3, 9))
	b.work()
	if b.h.SnapshotArrived(nodeID(2), testGroup, 1, 2, 9, 20, 9, voters(3)) {
		t.Error("SnapshotArrived() = true on a halted replica, want false")
	}
	if len(b.out) != 0 || len(b.records) != 0 {
		t.Errorf("the halted replica sent %v and stored %v, want nothing", b.out, b.records)
	}
}

func TestLeader_SendsHistorySummaryUntilAnAppendIsAccepted(t *testing.T) {
	b := followerWithHistory(t)
	b.becomeLeader()
	b.ack() // from replica 2
	b.out = nil
	b.propose("value")
	b.receive(newMessage(raftpb.MsgHeartbeatResp, 3, b.status().Term))
	b.work()
	hasSummary := map[uint64]bool{}
	for _, m := range b.takeSent(raftpb.MsgApp) {
		hasSummary[m.GetTo()] = m.Context != nil
	}
	if len(hasSummary) != 2 || hasSummary[2] || !hasSummary[3] {
		t.Errorf("appends with a history summary, by recipient = %v, want map[2:false 3:true]", hasSummary)
	}
}
