package wal

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// syncBuckets holds the inclusive upper bounds, in microseconds, of the buckets of the fsync
// latency histogram. An additional bucket counts all slower calls.
var syncBuckets = [...]int64{50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000,
	1_000_000, 2_000_000, 5_000_000, 10_000_000}

// A histogram counts durations in the buckets defined by syncBuckets. It is safe for concurrent
// use.
type histogram struct {
	counts [len(syncBuckets) + 1]atomic.Uint64
	sum    atomic.Uint64
}

// observe records one duration.
func (h *histogram) observe(d time.Duration) {
	us := d.Microseconds()
	i, _ := slices.BinarySearch(syncBuckets[:], us)
	h.counts[i].Add(1)
	h.sum.Add(uint64(max(0, us)))
}

// snapshot returns a copy of the histogram, converted to seconds. The counters are read one at a
// time, so the sum and the counts may disagree slightly while observe is running.
func (h *histogram) snapshot() stats.Histogram {
	out := stats.Histogram{SumSeconds: float64(h.sum.Load()) / 1e6}
	for _, micros := range syncBuckets {
		out.BoundsSeconds = append(out.BoundsSeconds, float64(micros)/1e6)
	}
	for i := range h.counts {
		out.Counts = append(out.Counts, h.counts[i].Load())
	}
	return out
}

// counters holds the log's statistics that are updated atomically, without holding Log.mu: the
// number of batches and bytes written, of fsync calls and of truncated segments, and the fsync
// latencies. [Log.Stats] reports them.
type counters struct {
	batches, writtenBytes, fsyncs, truncated atomic.Uint64
	syncTime                                 histogram
}
