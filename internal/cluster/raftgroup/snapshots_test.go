package raftgroup

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// These tests cover a replica that receives a snapshot from its leader. They use a harness, in
// which the replica under test has ID 1 and the test plays replicas 2 and 3. Two calls take many
// numbers:
//
//	SnapshotArrived(node, group, to, from, senderTerm, snapshotIndex, snapshotTerm, conf)
//	receiveAppend(from, term, prevIndex, prevTerm, commit, entryTerms...)
//
// For example, receiveAppend(2, 2, 1, 1, 1, 2) means that replica 2, the leader in term 2, appends
// one entry of term 2 after index 1 (of term 1), with commit index 1. The tests use such a call to
// make replica 1 a follower.

// A snapshot that covers a pending proposal's index may or may not include that proposal, so the
// outcome must be unknown.
func TestSnapshot_CoveredProposalHasUnknownOutcome(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.becomeLeader()
	b.ack()
	var w fakeWaiter
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "mine"), Waiter: &w})
	b.work()
	// While the proposal is pending, replica 3 wins the next term and sends a snapshot that extends
	// past it.
	index := b.status().Last + 10
	if !b.h.SnapshotArrived(nodeID(3), testGroup, 1, 3, term+1, index, term+1, voters(3)) {
		t.Fatal("SnapshotArrived() = false, want true")
	}
	b.work()
	if b.install == nil || b.install.Index != index {
		t.Fatalf("requested install = %+v, want one at index %d", b.install, index)
	}
	// Finish the installation, and let the new leader commit one more entry.
	b.h.Installed(testGroup, index, term+1)
	b.receiveAppend(3, term+1, index, term+1, index+1, term+1)
	b.work()
	if !errors.Is(w.err, ErrUnknown) {
		t.Errorf("the proposal failed with %v, want ErrUnknown", w.err)
	}
}

func TestSnapshot_IsRecordedWithItsCommitIndex(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receiveAppend(2, 2, 1, 1, 1, 2)
	b.work()
	// Discard the log records so far, to see only those that the snapshot at index 50 causes.
	b.records = nil
	b.h.SnapshotArrived(nodeID(2), testGroup, 1, 2, 2, 50, 2, voters(3))
	b.work()
	if len(b.records) != 2 || b.records[0].Type != RecordReset || b.records[1].Type != RecordState {
		t.Fatalf("the records are %+v, want a reset and then a hard state", b.records)
	}
	if h, err := decodeHardState(&b.records[1]); err != nil || h.Commit != 50 {
		t.Errorf("decodeHardState() = %+v, %v, want the commit index 50", h, err)
	}
}

// Leaders from two different terms may each send a snapshot. The replica must accept only the
// first, and install it with the matching configuration.
func TestSnapshot_OnlyFirstOfTwoConcurrentSnapshotsIsAccepted(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receiveAppend(2, 2, 1, 1, 1, 2)
	b.work()
	// The first snapshot has two voters and the second has three, which tells them apart.
	first := &Configuration{Index: 40, Voters: []uint64{1, 2}, nodes: voters(2).nodes}
	if !b.h.SnapshotArrived(nodeID(2), testGroup, 1, 2, 2, 50, 2, first) {
		t.Error("SnapshotArrived() = false for the first snapshot, want true")
	}
	if b.h.SnapshotArrived(nodeID(3), testGroup, 1, 3, 3, 45, 2, voters(3)) {
		t.Error("SnapshotArrived() = true for the second snapshot, want false")
	}
	b.work()
	b.h.Installed(testGroup, 50, 2)
	if s := b.status(); s.Conf != first || s.Applied != 50 {
		t.Errorf("applied index = %d with configuration %+v, want 50 with the first snapshot's configuration",
			s.Applied, s.Conf)
	}
}

func TestSnapshot_FromAnEarlierTermIsRejected(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receiveAppend(2, 5, 1, 1, 1, 5)
	b.work()
	// The replica is now in term 5, so a snapshot sent in term 4 comes from a deposed leader.
	if b.h.SnapshotArrived(nodeID(3), testGroup, 1, 3, 4, 50, 4, voters(3)) {
		t.Error("SnapshotArrived() = true for a snapshot from an earlier term, want false")
	}
	b.work()
	if !b.h.SnapshotArrived(nodeID(2), testGroup, 1, 2, 5, 60, 5, voters(3)) {
		t.Error("SnapshotArrived() = false for the current leader's snapshot, want true")
	}
}

// A replica whose log conflicts with its snapshot must record a reset right after its hard state,
// before it writes any entries.
func TestSnapshot_DivergedLogIsResetBeforeOtherRecords(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		// Start from a snapshot at index 9 and term 4. Diverged marks the log as conflicting with
		// it.
		h := NewHost(Options{TickMs: 50, ElectionTicks: 12, HeartbeatTicks: 2, KeepBytes: 4 << 10, CatchUpBytes: 64 << 10, Seed: 1}, 0)
		err := h.Add(RaftConfig{
			Group: testGroup, Hard: HardState{Replica: 1, Term: 4, Commit: 1}, Conf: voters(3),
			Machine: &harness{}, Applied: 9, AppliedTerm: 4, Diverged: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		var recs []wal.Record
		if truncated {
			recs = h.StateRecords()
		}
		var fx Effects
		if err := h.Work(&fx); err != nil {
			t.Fatal(err)
		}
		// Work must emit the records even if StateRecords already returned them for a log
		// truncation, because the log may not have had space for them then.
		for _, recs := range [][]wal.Record{recs, fx.Records} {
			if !truncated && recs == nil {
				continue
			}
			if len(recs) != 2 || recs[0].Type != RecordState || recs[1].Type != RecordReset || string(recs[1].Payload) != string(ResetRecord(1, 9, 4).Payload) {
				t.Errorf("truncated=%v: records = %+v, want a hard state and then a reset to index 9",
					truncated, recs)
			}
		}
	}
}
