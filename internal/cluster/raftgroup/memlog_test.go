package raftgroup

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// These tests cover memLog, the part of a group's Raft log that is kept in memory. The first two
// use a harness (see harness_test.go), which runs replica 1 of three voters while the test plays
// the others. ack and ackFrom acknowledge the whole log from replica 2 or from the given replicas,
// and ackUpTo(id, index) acknowledges a prefix. runTicks takes milliseconds, and each 50 ms tick
// may compact the log. The harness retains 4 KiB of applied entries (KeepBytes), and up to 64 KiB
// more for lagging followers (CatchUpBytes).

// The in-memory log must stay bounded even if one follower, replica 3, never acknowledges anything.
// The test writes 200 KB, about three times CatchUpBytes. The limit allows some slack for KeepBytes
// and the newest entries.
func TestMemoryLog_IsBounded(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ack()
	for range 200 {
		b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", strings.Repeat("x", 1000))})
		b.work()
		b.ack()
		b.ackHeartbeats()
		b.runTicks(50)
	}
	if limit := b.h.o.CatchUpBytes + 10_000; b.h.LogBytes() > limit {
		t.Errorf("LogBytes() = %d, want at most %d", b.h.LogBytes(), limit)
	}
}

// A large entry must stay in memory until every active replica has acknowledged it, and no longer.
func TestMemoryLog_LargeEntryStaysInMemoryOnlyWhileAReplicaNeedsIt(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ackFrom(2, 3)
	size := int(b.h.o.KeepBytes) * 4
	last := b.propose(strings.Repeat("x", size))
	b.ackUpTo(2, last)
	b.runTicks(100)
	if b.r.applied != last || b.h.LogBytes() < int64(size) {
		t.Fatalf("applied index %d of %d, LogBytes() = %d; want the entry applied and retained for replica 3",
			b.r.applied, last, b.h.LogBytes())
	}
	b.ackUpTo(3, last)
	b.runTicks(100)
	if b.h.LogBytes() >= int64(size) {
		t.Errorf("LogBytes() = %d after all replicas acknowledged the entry, want it released", b.h.LogBytes())
	}
}

// memLog must honor the raft.Storage contract at the boundaries of its index range, after every
// kind of modification.
func TestMemoryLog_HandlesRangeBoundaries(t *testing.T) {
	var l memLog
	entries := func(term uint64, indexes ...uint64) (all []*raftpb.Entry) {
		for _, i := range indexes {
			all = append(all, (&Entry{Type: RecordEntry, Term: term, Index: i, Payload: []byte("12345")}).pb())
		}
		return all
	}
	l.reset(10, 2)
	// check verifies that the log holds the indexes first through last. terms lists the expected
	// terms, starting with the term at index first-1.
	check := func(step string, first, last uint64, terms ...uint64) {
		t.Helper()
		f, _ := l.FirstIndex()
		e, _ := l.LastIndex()
		if f != first || e != last {
			t.Errorf("%s: index range is %d to %d, want %d to %d", step, f, e, first, last)
		}
		for i, want := range terms {
			if got, err := l.Term(first - 1 + uint64(i)); err != nil || got != want {
				t.Errorf("%s: Term(%d) = %d, %v; want %d", step, first-1+uint64(i), got, err, want)
			}
		}
		if _, err := l.Term(first - 2); !errors.Is(err, raft.ErrCompacted) {
			t.Errorf("%s: Term() below the range returned %v, want ErrCompacted", step, err)
		}
		if _, err := l.Term(last + 1); !errors.Is(err, raft.ErrUnavailable) {
			t.Errorf("%s: Term() above the range returned %v, want ErrUnavailable", step, err)
		}
		if _, err := l.Entries(first-1, last+1, 1<<20); !errors.Is(err, raft.ErrCompacted) {
			t.Errorf("%s: Entries() starting below the range returned %v, want ErrCompacted", step, err)
		}
		if _, err := l.Entries(first, last+2, 1<<20); !errors.Is(err, raft.ErrUnavailable) {
			t.Errorf("%s: Entries() ending above the range returned %v, want ErrUnavailable", step, err)
		}
		want := int64(0)
		for _, e := range l.entries {
			want += entryBytes(e)
		}
		if l.bytes != want {
			t.Errorf("%s: bytes = %d, want %d", step, l.bytes, want)
		}
	}
	// The log is empty, so first exceeds last. Only the snapshot's term, 2 at index 10, is known.
	check("after a snapshot", 11, 10, 2)
	// The first argument of entries is the term, and the rest are indexes.
	l.append(entries(3, 11, 12, 13))
	check("entries", 11, 13, 2, 3, 3, 3)
	held, _ := l.Entries(11, 14, 1<<20)
	// Overwriting index 12 also discards index 13.
	l.append(entries(4, 12))
	check("overwritten", 11, 12, 2, 3, 4)
	if held[1].GetTerm() != 3 {
		t.Error("overwriting entries modified a slice that Entries had returned")
	}
	l.append(entries(4, 13, 14, 15))
	if got, _ := l.Entries(11, 16, uint64(2*entryBytes(held[0]))); len(got) != 2 {
		t.Errorf("Entries() with a limit of two entries' size returned %d entries, want 2", len(got))
	}
	if got, _ := l.Entries(11, 16, 1); len(got) != 1 {
		t.Errorf("Entries() with a limit of one byte returned %d entries, want 1", len(got))
	}
	l.compact(13)
	check("compacted", 14, 15, 4, 4, 4)
	l.compact(12)
	check("compacted to an earlier index", 14, 15, 4, 4, 4)
	l.append(entries(4, 13, 14, 15, 16)) // index 13 is already compacted
	check("append overlaps the compacted range", 14, 16, 4, 4, 4, 4)
	l.append(entries(4, 12, 13))
	check("append within the compacted range", 14, 16, 4, 4, 4, 4)
	l.compact(16)
	check("fully compacted", 17, 16, 4)
	if !slices.Equal(l.entries, nil) {
		t.Errorf("%d entries remain after full compaction, want 0", len(l.entries))
	}
	l.reset(40, 6)
	check("another snapshot", 41, 40, 6)
	l.append(entries(7, 41))
	l.append(entries(9, 42, 43))
	check("two terms", 41, 43, 6, 7, 9, 9)
	l.append(entries(8, 42)) // from a leader that never saw the later term's entries
	check("overwritten by an older term", 41, 42, 6, 7, 8)
	l.append(entries(8, 41, 42, 43))
	check("overwritten from an earlier index in the same term", 41, 43, 6, 8, 8, 8)
	l.compact(42)
	check("compacted within a term", 43, 43, 8, 8)
}
