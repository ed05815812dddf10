package workload

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Range and precision of the histograms.
const (
	latencyMin    = time.Microsecond
	latencyMax    = time.Minute
	latencyDigits = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(int64(latencyMin), int64(latencyMax), latencyDigits)
}

// recorder collects measurements. Callers write to different shards, so that they do not wait for each
// other; drain empties the shards.
type recorder []recorderShard

// tally contains the measurements of a period.
type tally struct {
	latency [kinds]*hdrhistogram.Histogram // nil: no request of that kind yet
	ops     [kinds]int64                   // records in requests; each record of a batch counts
	misses  int64                          // reads of missing records
	errors  map[string]int64               // by class
}

type recorderShard struct {
	mu    sync.Mutex
	now   *tally // guarded by mu
	spare *tally // used only by drain
	_     [64]byte
}

func newRecorder(shards int) recorder {
	r := make(recorder, shards)
	for i := range r {
		r[i].now = &tally{}
		r[i].spare = &tally{}
	}
	return r
}

// record adds n records that were sent in `samples` requests with latency d each.
func (s *recorderShard) record(k Kind, d time.Duration, n, samples int64) {
	v := int64(min(max(d, latencyMin), latencyMax))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.latency[k] == nil {
		s.now.latency[k] = newHistogram()
	}
	// This cannot fail: the value is within the range.
	_ = s.now.latency[k].RecordValues(v, samples)
	s.now.ops[k] += n
}

func (s *recorderShard) miss() {
	s.mu.Lock()
	s.now.misses++
	s.mu.Unlock()
}

func (s *recorderShard) failure(class string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.errors == nil {
		s.now.errors = make(map[string]int64)
	}
	s.now.errors[class]++
}

// drain moves all measurements into t. Only one goroutine may call it.
func (r recorder) drain(t *tally) {
	for i := range r {
		s := &r[i]
		s.mu.Lock()
		s.now, s.spare = s.spare, s.now
		s.mu.Unlock()
		t.add(s.spare)
		s.spare.reset()
	}
}

func (t *tally) add(o *tally) {
	for k := range kinds {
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
	for k := range kinds {
		if t.latency[k] != nil {
			t.latency[k].Reset()
		}
		t.ops[k] = 0
	}
	t.misses = 0
	clear(t.errors)
}

// all returns the latencies of all kinds together.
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
