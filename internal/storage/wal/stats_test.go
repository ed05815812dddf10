package wal

import (
	"math"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Upper bounds are inclusive. The durations lie on either side of the first bound (50 µs) and the
// last bound (10 s), beyond which an extra bucket counts everything slower.
func TestStats_HistogramPutsDurationsInTheirBuckets(t *testing.T) {
	var h histogram
	for _, us := range []int64{0, 50, 51, 10_000_000, 10_000_001} {
		h.observe(time.Duration(us) * time.Microsecond)
	}
	got := h.snapshot()
	n := len(got.Counts)
	if got.Counts[0] != 2 || got.Counts[1] != 1 || got.Counts[n-2] != 1 || got.Counts[n-1] != 1 || got.Count() != 5 {
		t.Errorf("Counts = %v, want 2 in the first bucket and 1 each in the second and the last two", got.Counts)
	}
	// The sum of the five durations is 20,000,102 µs. The last bucket has no upper bound, so there
	// is one bound fewer than buckets.
	if math.Round(got.SumSeconds*1e6) != 20_000_102 || len(got.BoundsSeconds) != n-1 {
		t.Errorf("got a sum of %v microseconds and %v bounds for %v buckets, want 20000102 and one bound "+
			"fewer than buckets", math.Round(got.SumSeconds*1e6), len(got.BoundsSeconds), n)
	}
	for i := 1; i < len(got.BoundsSeconds); i++ {
		if got.BoundsSeconds[i] <= got.BoundsSeconds[i-1] {
			t.Errorf("BoundsSeconds = %v, want ascending values", got.BoundsSeconds)
		}
	}
}

// One Append of two records stays in the queue until Sync, because policy Never does not sync in
// the background. Sync writes the records as a single batch, which ends in one commit record of
// commitBytes, and calls fsync once. Positions count Append calls rather than records, so the
// durable position goes from 0 to 1.
//
// rec(group, index, size) builds a record. smallOptions allocates log files of 16 KiB, all of which
// counts toward DiskBytes, whereas LiveBytes counts only the file's header and the bytes written.
func TestStats_CountAppendsWritesAndSyncs(t *testing.T) {
	l, _ := mustOpen(t, smallOptions(vfs.NewMem(), Never))
	mustAppend(t, l, rec(1, 1, 100), rec(1, 2, 4))
	s := l.Stats()
	if s.QueueBytes != recordSize(100)+recordSize(4) || s.Records != 2 || l.AppendedPos() != 1 || l.durable.Load() != 0 {
		t.Errorf("Stats() before the sync = %+v, want 2 queued records and nothing durable", s)
	}
	mustSync(t, l)
	s = l.Stats()
	if s.QueueBytes != 0 || l.durable.Load() != 1 || s.Fsyncs != 1 || s.Fsync.Count() != 1 || s.Commits != 1 ||
		s.WrittenBytes != s.RecordBytes+commitBytes || s.DiskBytes < 16<<10 || s.LiveBytes != headerBytes+int64(s.WrittenBytes) {
		t.Errorf("Stats() after the sync = %+v, want an empty queue, 1 commit, 1 fsync and matching byte counts", s)
	}
	mustClose(t, l)
}
