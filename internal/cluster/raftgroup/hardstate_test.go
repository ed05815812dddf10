package raftgroup

import "testing"

// These tests cover the hard state, which is a replica's durable term, vote and commit index. A
// Host runs Raft groups without performing I/O, and its Work method returns the records to append
// to the write-ahead log.
//
// The second test uses a harness (see harness_test.go), which runs replica 1, starting from a
// snapshot at index 1 in term 1. b.work calls Work and collects the records in b.records. voters(1)
// is a group with one voter.

// A group that starts from a snapshot is in the snapshot's term, even if its hard state has a lower
// one. If the log is truncated before the replica's first Work, the hard state is recorded twice,
// and neither record may have the lower term.
func TestHardState_TermIsNeverBelowTheInitialSnapshot(t *testing.T) {
	h := NewHost(Options{TickMs: 50, ElectionTicks: 10, HeartbeatTicks: 2, KeepBytes: 4 << 10, CatchUpBytes: 64 << 10, Seed: 1}, 0)
	const snapshotTerm = 3
	err := h.Add(RaftConfig{
		Group: testGroup, Hard: HardState{Replica: FirstReplica}, Conf: Alone(nodeID(1)), Machine: &harness{},
		Applied: 1, AppliedTerm: snapshotTerm,
	})
	if err != nil {
		t.Fatal(err)
	}
	// A node calls StateRecords before it truncates the log. The first Work then records the hard
	// state again.
	records := h.StateRecords()
	var fx Effects
	if err := h.Work(&fx); err != nil {
		t.Fatal(err)
	}
	records = append(records, fx.Records...)
	if len(records) == 0 {
		t.Fatal("no hard state was recorded")
	}
	for _, rec := range records {
		if rec.Type == RecordState && rec.Term < snapshotTerm {
			t.Errorf("recorded a hard state with term %d, want at least the snapshot's term %d",
				rec.Term, snapshotTerm)
		}
	}
}

// The first replica of a group adds the others one at a time, committing each change before it
// makes the next. Every entry must be persisted with the commit index at the time that it was
// appended. Otherwise the replica could restart with an older configuration and elect itself, even
// though the other replicas form a quorum by then.
func TestHardState_CommitIndexIsRecordedWithEachEntry(t *testing.T) {
	b := newHarness(t, voters(1), func(c *RaftConfig) { c.Campaign = true })
	propose := func() {
		b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v")})
		b.work()
	}
	propose()
	if err := b.h.Reconfigure(testGroup, Change{Add: []Replica{{ID: 2, Node: nodeID(2)}}}); err != nil {
		t.Fatal(err)
	}
	b.work()
	if !b.status().Conf.Has(2) {
		t.Fatalf("configuration = %+v, want it to include replica 2", b.conf)
	}
	for round := range 3 {
		propose()
		// Replay the records written so far, as a restart would.
		rec := NewRecovery(testGroup, BaseSnapshot{Index: 1, Term: 1, Raft: true})
		last := uint64(0)
		for i := range b.records {
			if _, err := rec.Add(&b.records[i]); err != nil {
				t.Fatal(err)
			}
			last = max(last, b.records[i].Index)
		}
		// Everything before the last entry had been applied when that entry was appended.
		if hard, _ := rec.Raft(); hard.Commit != last-1 {
			t.Errorf("round %d: the log ends at index %d with commit index %d, want %d",
				round, last, hard.Commit, last-1)
		}
	}
}
