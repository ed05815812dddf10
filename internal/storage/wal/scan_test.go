package wal

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file tests reading old records back from an open log, as a leader does for a lagging
// replica. Several Raft groups share the log. Locate(group, index) looks up a position at or
// shortly before a record in a sparse index, and Scan reads forward from there.
//
// Truncate removes the oldest segments (log files) once each group's low watermark, the index
// covered by its snapshot, has passed them. Retain(position, maxBytes) protects the log from that
// position onward, up to a size limit. rec(group, index, size) builds a record.

// find returns the record of group 1 with the given index, and the number of records that the scan
// visited before it.
func find(l *Log, index uint64) (found Record, skipped int, err error) {
	at, ok := l.Locate(1, index)
	if !ok {
		return found, 0, errors.New("truncated")
	}
	err = l.Scan(at, func(_ Position, r Record) bool {
		if r.Group == 1 && r.Index == index {
			found = copyOf(r)
			return false
		}
		skipped++
		return true
	})
	return found, skipped, err
}

// Snapshots cover the whole log (the low watermarks are at the last index), so only Retain keeps
// records from being truncated. Every retained record must be found after a short scan, even after
// a restart, and Scan must detect corruption.
func TestScan_FindsRetainedRecordsQuicklyAndVerifiesThem(t *testing.T) {
	const count = 1000
	m := vfs.NewMem()
	o := smallOptions(m, Always)
	o.SegmentBytes = 256 << 10
	l, _ := mustOpen(t, o)
	for i := range uint64(count) {
		mustAppend(t, l, rec(1, i+1, 1000), rec(2, i+1, 1000))
		mustSync(t, l)
	}
	l.SetLowWatermark(1, count)
	l.SetLowWatermark(2, count)
	// check truncates the log, and verifies that every index from firstKept onward can be found and
	// that index truncated cannot. With two groups, the in-memory index has an entry every 64 KiB,
	// so a scan should skip fewer than 70 of these 1 KB records.
	check := func(when string, firstKept, truncated uint64) {
		t.Helper()
		if _, err := l.Truncate(); err != nil {
			t.Fatal(err)
		}
		for i := firstKept; i <= count; i++ {
			if got, skipped, err := find(l, i); err != nil || skipped > 70 || !sameRecord(got, *rec(1, i, 1000)) {
				t.Fatalf("%s: find(%d) returned index %d after %d records (error: %v), want the record "+
					"after at most 70", when, i, got.Index, skipped, err)
			}
		}
		if _, ok := l.Locate(1, truncated); ok {
			t.Errorf("%s: Locate() found index %d, want it truncated", when, truncated)
		}
	}
	// Retain everything from index 300, with a limit that has no effect. A segment holds about 125
	// indexes, so index 150 is in an earlier segment and must be removed.
	at, _ := l.Locate(1, 300)
	l.Retain(at, 1<<30)
	check("below the limit", 300, 150)
	// Lower the limit, so that only the last few segments stay protected.
	l.Retain(at, 2*o.SegmentBytes)
	check("at the limit", 750, 500)
	mustClose(t, l)
	l, _ = mustOpen(t, o)
	defer mustClose(t, l)
	check("after a restart", 750, 500)

	// Corrupt the middle of the oldest segment. A scan from its start must report the corruption.
	patch(t, m, segmentName(testDir, l.FirstSegment()), o.SegmentBytes/2, []byte("corrupt"))
	if err := l.Scan(positionOf(l.FirstSegment(), headerBytes), func(Position, Record) bool { return true }); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Scan() = %v, want ErrCorrupt", err)
	}
}
