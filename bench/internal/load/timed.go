package load

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// timedShare is how many calls there are for each that is timed. Reading the clock for every call
// would cost as much as a quarter of the fastest one.
const timedShare = 16

// Timed is a Library that times some of the single-key calls, chosen at random.
type Timed struct {
	Library
	mu   sync.Mutex
	took *hdrhistogram.Histogram // guarded by mu
}

// NewTimed returns l with a clock.
func NewTimed(l Library) *Timed { return &Timed{Library: l, took: newHistogram()} }

// Get implements Library.
func (t *Timed) Get(ctx context.Context, key string) error {
	return t.time(func() error { return t.Library.Get(ctx, key) })
}

// Set implements Library.
func (t *Timed) Set(ctx context.Context, key, value string) error {
	return t.time(func() error { return t.Library.Set(ctx, key, value) })
}

func (t *Timed) time(call func() error) error {
	if rand.Uint32()%timedShare != 0 {
		return call()
	}
	begin := time.Now()
	err := call()
	took := min(time.Since(begin), time.Minute)
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.took.RecordValue(took.Nanoseconds()) // always within the histogram's range
	return err
}

// Quantile returns the time within which a share of the calls since the last Reset ended, such as 0.99.
func (t *Timed) Quantile(share float64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Duration(t.took.ValueAtQuantile(100 * share))
}

// Reset forgets all calls.
func (t *Timed) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.took.Reset()
}
