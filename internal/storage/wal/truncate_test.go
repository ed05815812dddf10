package wal

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests cover the removal of old segments. Several groups share the log, and a segment may be
// removed only when each group's low watermark (the index up to which a snapshot covers the group)
// has passed the group's records in it. The tests use 16 KiB segments, and rec(group, index, size)
// builds a record.

// Three groups have records in the oldest segment. The segment must be kept until the low
// watermarks of all three cover their records, and the remaining records must be replayed without
// gaps.
func TestTruncate_FollowsTheLowWatermarks(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, Always))
	for i := range 60 {
		mustAppend(t, l, rec(1, uint64(i+1), 1000))
		if i == 0 {
			mustAppend(t, l, rec(2, 1, 10), rec(1_000_000, 5, 10)) // two mostly idle groups
		}
		mustSync(t, l)
	}
	truncate := func(want int) {
		t.Helper()
		if n, err := l.Truncate(); n != want || err != nil {
			t.Fatalf("Truncate() = %d, %v, want %d, nil", n, err, want)
		}
	}
	// No snapshots have been taken, so all three groups block truncation.
	before := l.Stats().LiveBytes
	truncate(0)
	if got := l.GroupsBlockingTruncation(); !slices.Equal(got, []uint32{1, 2, 1_000_000}) {
		t.Fatalf("GroupsBlockingTruncation() = %v, want [1 2 1000000]", got)
	}
	// Covering the busy group is not enough, because each idle group has a record in the oldest
	// segment.
	l.SetLowWatermark(1, 60)
	truncate(0)
	l.SetLowWatermark(2, 1)
	if got := l.GroupsBlockingTruncation(); !slices.Equal(got, []uint32{1_000_000}) {
		t.Fatalf("GroupsBlockingTruncation() = %v, want [1000000]", got)
	}
	// Once the last group is covered, every full segment can be removed.
	l.SetLowWatermark(1_000_000, 5)
	l.SetLowWatermark(1, 40) // ignored, because a low watermark never decreases
	n, err := l.Truncate()
	if n < 3 || err != nil {
		t.Fatalf("Truncate() = %d, %v, want at least 3 segments removed", n, err)
	}
	if s := l.Stats(); s.TruncatedSegments != uint64(n) || s.LiveBytes >= before-int64(n)*(16<<10)+1 {
		t.Fatalf("after removing %d segments from a log of %d bytes, Stats() = %+v, want TruncatedSegments "+
			"and LiveBytes to reflect the removal", n, before, s)
	}
	if got := l.GroupsBlockingTruncation(); len(got) != 0 {
		t.Fatalf("GroupsBlockingTruncation() = %v with no full segments, want none", got)
	}
	mustClose(t, l)
	l, got := mustOpen(t, smallOptions(m, Always))
	if len(got) == 0 || got[len(got)-1].Index != 60 {
		t.Fatal("the replay after truncation does not end with index 60")
	}
	for i := 1; i < len(got); i++ {
		if got[i].Index != got[i-1].Index+1 {
			t.Fatalf("replayed index %d after %d, want consecutive indexes", got[i].Index, got[i-1].Index)
		}
	}
	mustClose(t, l)
}

// A snapshot may cover records that are not yet durable in the log. Their segment must be kept
// until the next segment contains a durable batch. Otherwise a power failure could leave a log
// without a valid first batch.
func TestTruncate_KeepsSegmentUntilNextHasDurableBatch(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, Never))
	index := uint64(0)
	for l.Stats().LiveBytes <= 16<<10 { // write until the second segment is in use
		index++
		if err := l.Flush(mustAppend(t, l, rec(1, index, 1000))); err != nil {
			t.Fatal(err)
		}
	}
	l.SetLowWatermark(1, index)
	if n, err := l.Truncate(); n != 0 || err != nil {
		t.Fatalf("Truncate() = %d, %v before the second segment was durable, want 0, nil", n, err)
	}
	if _, err := tryOpen(t, m.CrashClone(nil)); err != nil {
		t.Fatal(err)
	}
	mustSync(t, l)
	if n, err := l.Truncate(); n != 1 || err != nil {
		t.Fatalf("Truncate() = %d, %v after Sync, want 1, nil", n, err)
	}
	if _, err := tryOpen(t, m.CrashClone(nil)); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
}

// Low watermarks do not protect records with index 0. TruncateBefore must keep the segment that
// contains such a record if it was appended after the given position.
func TestTruncateBefore_KeepsLaterRecords(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, Always))
	index := uint64(0)
	for l.Stats().LiveBytes <= 32<<10 { // write until the third segment is in use
		index++
		mustAppend(t, l, rec(1, index, 1000))
		mustSync(t, l)
	}
	pos := l.AppendedPos()
	mustAppend(t, l, rec(1, 0, 10))
	for l.Stats().LiveBytes <= 48<<10 { // write until the fourth segment is in use
		mustAppend(t, l, rec(2, 0, 1000))
		mustSync(t, l)
	}
	l.SetLowWatermark(1, index)
	// The first two segments can go. The third must stay, because it holds the record appended
	// after pos.
	if n, err := l.TruncateBefore(l.FirstNeeded(nil, pos)); n != 2 || err != nil {
		t.Errorf("TruncateBefore() = %d, %v, want 2, nil", n, err)
	}
	mustClose(t, l)
	l, got := mustOpen(t, smallOptions(m, Always))
	if !slices.ContainsFunc(got, func(r Record) bool { return r.Group == 1 && r.Index == 0 }) {
		t.Error("the record with index 0 was truncated, want it kept")
	}
	// Positions restart when the log is opened, so all replayed records count as preceding position 0.
	l.SetLowWatermark(1, index)
	if n, err := l.TruncateBefore(l.FirstNeeded(nil, 0)); n != 1 || err != nil {
		t.Errorf("after a restart, TruncateBefore(0) = %d, %v, want 1, nil", n, err)
	}
	mustClose(t, l)
}

// A former leader wrote entries up to index 60. The new leader replaces them from index 20 onward,
// and the group then stays idle at 21. Once the replacement is durable, truncation must not wait
// for the low watermark to reach the old indexes.
func TestTruncate_DoesNotWaitForAnIndexThatWasReplaced(t *testing.T) {
	for _, restart := range []bool{false, true} {
		m := vfs.NewMem()
		l, _ := mustOpen(t, smallOptions(m, Never))
		for i := range 60 {
			mustAppend(t, l, rec(1, uint64(i+1), 1000))
			mustSync(t, l)
		}
		l.SetLowWatermark(1, 21)
		if _, err := l.Truncate(); err != nil {
			t.Fatal(err)
		}
		// The new leader replaces the entries from index 20. Under policy Never, Flush writes the
		// replacement without making it durable.
		if err := l.Flush(mustAppend(t, l, rec(1, 20, 10), rec(1, 21, 10))); err != nil {
			t.Fatal(err)
		}
		if got := l.GroupsBlockingTruncation(); !slices.Equal(got, []uint32{1}) {
			t.Fatalf("GroupsBlockingTruncation() = %v before the replacement is durable, want [1]", got)
		}
		mustSync(t, l)
		if restart {
			mustClose(t, l)
			l, _ = mustOpen(t, smallOptions(m, Never))
			// Low watermarks are not stored in the log, so a lower one can be set after the
			// restart. At 19, the snapshot does not reach the replacement, and the old segments
			// must stay.
			l.SetLowWatermark(1, 19)
			if got := l.GroupsBlockingTruncation(); !slices.Equal(got, []uint32{1}) {
				t.Fatalf("GroupsBlockingTruncation() = %v with the low watermark below the "+
					"replacement, want [1]", got)
			}
			l.SetLowWatermark(1, 21)
		}
		if n, err := l.Truncate(); n < 2 || err != nil || len(l.GroupsBlockingTruncation()) > 0 {
			t.Errorf("restart=%v: Truncate() = %d, %v with blocking groups %v; want at least 2 segments "+
				"removed and no blocking groups", restart, n, err, l.GroupsBlockingTruncation())
		}
		mustClose(t, l)
	}
}

// groupIndexes stores small group numbers in a slice and large ones in a map. This test compares it
// with a plain map, using group numbers on both sides of the boundary.
func TestGroupIndexes_BehaveLikeAMap(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var g, lowWatermarks groupIndexes
		model := map[uint32]uint64{}
		watermarkModel := map[uint32]uint64{}
		group := rapid.OneOf(rapid.Uint32Range(0, 20), rapid.Uint32Range(denseGroups-2, denseGroups+2))
		for range rapid.IntRange(0, 40).Draw(t, "n") {
			n := group.Draw(t, "group")
			i := rapid.Uint64Range(1, 9).Draw(t, "index")
			if rapid.Bool().Draw(t, "floor") {
				lowWatermarks.set(n, i)
				watermarkModel[n] = i
			} else {
				g.set(n, i)
				model[n] = i
			}
		}
		var want []uint32
		for n, i := range model {
			if g.get(n) != i {
				t.Fatalf("get(%d) = %d, want %d", n, g.get(n), i)
			}
			if i > watermarkModel[n] {
				want = append(want, n)
			}
		}
		slices.Sort(want)
		if got := g.above(lowWatermarks.get); !slices.Equal(got, want) {
			t.Fatalf("above() = %v, want %v", got, want)
		}
	})
}

func TestEndSegment_LetsTruncationRemoveEveryRecord(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, Never))
	mustAppend(t, l, rec(1, 1, 10))
	var next uint64
	retry(t, func() (err error) {
		next, err = l.EndSegment()
		return err
	})
	mustSync(t, l)
	l.SetLowWatermark(1, 1)
	if _, err := l.Truncate(); err != nil || next != 2 || l.FirstSegment() != next {
		t.Fatalf("FirstSegment() = %d, EndSegment() = %d, truncation error = %v; want 2, 2 and nil",
			l.FirstSegment(), next, err)
	}
	mustClose(t, l)
	l, replayed := mustOpen(t, smallOptions(m, Never))
	wantRecords(t, replayed, nil)
	mustClose(t, l)
}

// On a 1 GiB disk, segments shrink to 1/32 of the free space, but the size limit for a single
// Append must still follow the configured segment size.
func TestOptions_SmallDiskGetsSmallSegmentsAndTheSameLimits(t *testing.T) {
	m := vfs.NewMem()
	m.SetLimit(1 << 30)
	if err := m.MkdirAll("log"); err != nil {
		t.Fatal(err)
	}
	o, err := Options{FS: m, Dir: "log", SegmentBytes: 256 << 20}.withDefaults()
	if err != nil || o.SegmentBytes > 32<<20 || o.appendBytes != 256<<20 {
		t.Errorf("SegmentBytes = %d, appendBytes = %d, error = %v; want at most 32 MiB, 256 MiB and nil",
			o.SegmentBytes, o.appendBytes, err)
	}
}
