package workload

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The range and precision of the latency histograms.
const (
	latencyMin    = time.Microsecond
	latencyMax    = time.Minute
	latencyDigits = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(int64(latencyMin), int64(latencyMax), latencyDigits)
}

// recorder collects the latencies and error counts of all the goroutines that send requests. It is
// sharded to reduce lock contention between them, and drain periodically merges the shards.
type recorder []recorderShard

// tally accumulates the measurements for a period of time.
type tally struct {
	latency [numKinds]*hdrhistogram.Histogram // nil until a request of that kind is recorded
	ops     [numKinds]int64                   // operations, counting each record in a batch
	misses  int64                             // reads of missing records
	errors  map[string]int64                  // by class
}

// recorderShard is double-buffered. Callers add to active, and drain swaps it with spare so that it
// can merge the measurements without holding the lock. The padding prevents false sharing between
// shards.
type recorderShard struct {
	mu     sync.Mutex
	active *tally // guarded by mu
	spare  *tally // used only by drain
	_      [64]byte
}

func newRecorder(shards int) recorder {
	r := make(recorder, shards)
	for i := range r {
		r[i].active = &tally{}
		r[i].spare = &tally{}
	}
	return r
}

// record adds n operations of kind k, along with the given number of latency samples of duration d.
func (s *recorderShard) record(k Kind, d time.Duration, n, samples int64) {
	v := int64(min(max(d, latencyMin), latencyMax))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active.latency[k] == nil {
		s.active.latency[k] = newHistogram()
	}
	// RecordValues cannot fail, because v has been clamped to the histogram's range.
	_ = s.active.latency[k].RecordValues(v, samples)
	s.active.ops[k] += n
}

func (s *recorderShard) recordMiss() {
	s.mu.Lock()
	s.active.misses++
	s.mu.Unlock()
}

func (s *recorderShard) recordError(class string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active.errors == nil {
		s.active.errors = make(map[string]int64)
	}
	s.active.errors[class]++
}

// drain moves the measurements from all shards into t. It must not be called concurrently.
func (r recorder) drain(t *tally) {
	for i := range r {
		s := &r[i]
		s.mu.Lock()
		s.active, s.spare = s.spare, s.active
		s.mu.Unlock()
		t.add(s.spare)
		s.spare.reset()
	}
}

func (t *tally) add(o *tally) {
	for k := range numKinds {
		t.ops[k] += o.ops[k]
		if o.latency[k] == nil || o.latency[k].TotalCount() == 0 {
			continue
		}
		if t.latency[k] == nil {
			t.latency[k] = newHistogram()
		}
		t.latency[k].Merge(o.latency[k])
	}
	t.misses += o.misses
	for class, n := range o.errors {
		if t.errors == nil {
			t.errors = make(map[string]int64)
		}
		t.errors[class] += n
	}
}

func (t *tally) reset() {
	for k := range numKinds {
		if t.latency[k] != nil {
			t.latency[k].Reset()
		}
		t.ops[k] = 0
	}
	t.misses = 0
	clear(t.errors)
}

// all returns a histogram that combines the latencies of all kinds.
func (t *tally) all() *hdrhistogram.Histogram {
	sum := newHistogram()
	for _, h := range t.latency {
		if h != nil {
			sum.Merge(h)
		}
	}
	return sum
}

func (t *tally) totalOps() (n int64) {
	for _, ops := range t.ops {
		n += ops
	}
	return n
}

func (t *tally) totalErrors() (n int64) {
	for _, e := range t.errors {
		n += e
	}
	return n
}
