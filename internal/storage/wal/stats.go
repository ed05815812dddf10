package wal

import (
	"sync/atomic"
	"time"
)

// SyncBucketsMicros returns the upper bounds, inclusive, of the buckets of the fsync latency histogram, in
// microseconds. One more bucket counts everything slower.
func SyncBucketsMicros() []int64 { return append([]int64(nil), syncBuckets[:]...) }

var syncBuckets = [...]int64{50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000,
	1_000_000, 2_000_000, 5_000_000, 10_000_000}

// Histogram counts durations.
type Histogram struct {
	BoundsMicros []int64  // upper bound of each bucket, inclusive
	Counts       []uint64 // one more than bounds: the last counts everything above
	SumMicros    uint64
}

// Total returns the number of durations counted.
func (h Histogram) Total() uint64 {
	var n uint64
	for _, c := range h.Counts {
		n += c
	}
	return n
}

// histogram is safe for concurrent use.
type histogram struct {
	counts [len(syncBuckets) + 1]atomic.Uint64
	sum    atomic.Uint64
}

func (h *histogram) observe(d time.Duration) {
	us := d.Microseconds()
	i := 0
	for i < len(syncBuckets) && us > syncBuckets[i] {
		i++
	}
	h.counts[i].Add(1)
	h.sum.Add(uint64(max(0, us)))
}

func (h *histogram) read() Histogram {
	out := Histogram{BoundsMicros: SyncBucketsMicros(), Counts: make([]uint64, len(h.counts)), SumMicros: h.sum.Load()}
	for i := range h.counts {
		out.Counts[i] = h.counts[i].Load()
	}
	return out
}

// Stats describe a log at one moment.
type Stats struct {
	Segments  int   // files, including those prepared for later
	DiskBytes int64 // allocated for the segments

	// part of DiskBytes up to the end of the appended records: the most that truncation could free
	LiveBytes int64

	AppendedPos    uint64 // the newest position handed out
	DurablePos     uint64 // everything up to this position is durable
	Records        uint64 // appended since Open
	RecordBytes    uint64 // appended since Open, in their disk form
	Batches        uint64 // commit records written since Open
	WrittenBytes   uint64 // written since Open, without the zeros written in advance
	Fsyncs         uint64 // of log data since Open
	FsyncLatency   Histogram
	QueueBytes     int64  // appended, not yet written
	Busy           uint64 // appends refused with ErrBusy since Open
	NoSpace        bool   // a segment could not be prepared because the disk is full
	NoSpaceRefused uint64 // appends refused with ErrNoSpace since Open
	Truncated      uint64 // segments removed by Truncate since Open
}

// counters are the parts of Stats that several goroutines update.
type counters struct {
	batches, writtenBytes, fsyncs, truncated atomic.Uint64
	syncTime                                 histogram
}
