package raftgroup

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// These tests cover the two ways in which a lagging follower catches up: from the leader's on-disk
// log (catchup.go and logread.go), and by loading a snapshot (loading.go).
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and takeSent returns the messages of one type
// that it has sent. The arguments of newMessage are the type, the sender and the term. A probe is
// an empty append with which the leader looks for the last entry that both logs share.

// countingLog is a LogReader that counts the records that it visits.
type countingLog struct {
	records []wal.Record
	visited int
}

func (*countingLog) Locate(uint32, uint64) (wal.Position, bool) { return 0, true }

func (l *countingLog) Scan(_ wal.Position, visit func(wal.Position, wal.Record) bool) error {
	for i := 0; i < len(l.records) && visit(wal.Position(i), l.records[i]); i++ {
		l.visited++
	}
	return nil
}

// Eight groups are interleaved in one log. In each group, entries 3 and 4 from term 1 were
// overwritten in term 2. Reading indexes 2 through 4 must return only the surviving entries. The
// termRun values in this test are {index, term} pairs.
func TestLogRead_ServesAllGroupsInOnePassAndSkipsOverwrittenEntries(t *testing.T) {
	var log countingLog
	q := &LogRead{maxBytes: 1 << 20}
	for group := range uint32(8) {
		q.ranges = append(q.ranges, &entryRange{
			group: group, next: 2, bytesLeft: 1 << 20, terms: Terms{runs: []termRun{{1, 1}, {3, 2}}, last: 4},
		})
	}
	for _, e := range []termRun{{2, 1}, {3, 1}, {4, 1}, {3, 2}, {4, 2}, {5, 2}} {
		for group := range uint32(8) {
			log.records = append(log.records, wal.Record{Group: group, Type: RecordEmpty, Index: e.index, Term: e.term})
		}
	}
	q.Run(&log)
	for _, e := range q.ranges {
		var got []termRun
		for _, entry := range e.entries {
			got = append(got, termRun{entry.GetIndex(), entry.GetTerm()})
		}
		if want := []termRun{{2, 1}, {3, 2}, {4, 2}}; !slices.Equal(got, want) || log.visited > len(log.records) {
			t.Errorf("group %d got %v after %d records, want %v in one pass", e.group, got, log.visited, want)
		}
	}
}

// The leader's on-disk log starts at index 10, so the leader does not know the term at index 9. It
// may take that term from a follower's rejection and probe at index 9, but only if the follower has
// applied that entry.
func TestCatchUp_FollowerSuppliesTheTermBeforeATruncatedLog(t *testing.T) {
	for applied, wantsProbe := range map[uint64]bool{9: true, 8: false} {
		b := newHarness(t, voters(3), func(c *RaftConfig) {
			c.Applied = 20
			for index := uint64(10); index <= 20; index++ {
				c.OnDisk.add(index, 1)
			}
		})
		term := b.becomeLeader()
		for range 2 { // reject Raft's probe, then the catch-up's probe
			b.out = nil
			m := newMessage(raftpb.MsgAppResp, 3, term)
			// Follower 3 rejects the append after index 20, and reports that its log ends at index
			// 9 in term 1.
			m.Reject = new(true)
			m.Index = new(uint64(20))
			m.RejectHint = new(uint64(9))
			m.LogTerm = new(uint64(1))
			m.Commit = &applied
			b.receive(m)
			b.work()
		}
		if probes := b.takeSent(raftpb.MsgApp); (len(probes) == 1 && probes[0].GetIndex() == 9) != wantsProbe {
			t.Errorf("a follower that applied %d of its 9 entries received %v; want a probe at index 9: %t",
				applied, probes, wantsProbe)
		}
	}
}

// A follower receives 100 entries of about 1 KB while it loads a snapshot at index 50. It must stop
// acknowledging them once it holds 64 KiB, and acknowledge the rest after the load. Its replies
// carry the applied index in Commit and the snapshot index in RejectHint, so Commit < RejectHint
// means that it is still loading.
func TestLoading_FollowerReportsItAndLimitsItsBacklog(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	// Replica 1 receives a snapshot from leader 2 in term 2. It ends at index 50, also in term 2.
	b.h.SnapshotArrived(nodeID(2), testGroup, 1, 2, 2, 50, 2, voters(3))
	b.work()
	lastAck := func() *raftpb.Message {
		acks := b.takeSent(raftpb.MsgAppResp)
		return acks[len(acks)-1]
	}
	for index := uint64(50); index < 150; index++ {
		m := newMessage(raftpb.MsgApp, 2, 2)
		m.Index = &index
		m.LogTerm = m.Term
		m.Commit = new(index + 1)
		m.Entries = []*raftpb.Entry{(&Entry{RecordEntry, 2, index + 1, putEntry("k", strings.Repeat("x", 1000))}).pb()}
		b.receive(m)
		b.work()
	}
	// At most 65 entries fit in 64 KiB, so the last acknowledged index must be between 51 and 115.
	if ack := lastAck(); ack.GetIndex() <= 50 || ack.GetIndex() > 115 || ack.GetCommit() >= ack.GetRejectHint() {
		t.Errorf("the last acknowledgement during the load is %v, want a loading replica with 64 KiB of entries", ack)
	}
	b.h.Installed(testGroup, 50, 2)
	b.work()
	if ack := lastAck(); ack.GetIndex() != 150 || ack.GetCommit() < ack.GetRejectHint() {
		t.Errorf("the acknowledgement after the load is %v, want a loaded replica with all entries", ack)
	}
}

// While a follower reports an applied index below its snapshot index, the leader must neither
// consider it caught up nor transfer leadership to it.
func TestLoading_FollowerIsNotCaughtUpAndDoesNotLead(t *testing.T) {
	b := newHarness(t, voters(2), nil)
	term := b.becomeLeader()
	for _, step := range []struct {
		applied, snapshot uint64
		loading           bool
	}{{1, 2, true}, {1, 0, true}, {2, 2, false}} {
		// The second reply is a stale one that arrives out of order.
		m := newMessage(raftpb.MsgAppResp, 2, term)
		m.Index = new(b.status().Last)
		m.Commit = &step.applied
		m.RejectHint = &step.snapshot
		b.receive(m)
		b.h.Transfer(testGroup, 2)
		b.work()
		b.h.Progress(testGroup, func(p Progress) {
			if transfers := b.status().Transferring; p.CaughtUp == step.loading || transfers == step.loading {
				t.Errorf("after reply %+v: progress = %+v, transferring = %t; want CaughtUp and a transfer "+
					"only when not loading", step, p, transfers)
			}
		})
	}
}
