package keysample

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minRatio is the sampling ratio at the start of a window: one command in minRatio is sampled.
	minRatio = 16
	// samplesPerRatio is the number of samples after which the ratio doubles. The cost of a window
	// therefore grows only with the logarithm of the load: ten million commands take about 17,000
	// samples.
	samplesPerRatio = 2048
	// minSamples is the number of samples that a key needs to be reported while each sample stands for
	// more than minRatio commands. Among many rare keys, some are always sampled once or twice.
	minSamples = 4
	// windowLength is the length of one counting window. Results cover the previous window and the
	// current one.
	windowLength = 10 * time.Second
	// idleTimeout is how long sampling stays enabled after the last call to Top.
	idleTimeout = 30 * time.Second
)

// A Sampler estimates which keys are accessed most often. Sampling is enabled only while someone is
// polling Top. At other times, the only overhead per command is one atomic load.
//
// A Sampler is safe for concurrent use, and the zero value is ready to use. All times are in Unix
// milliseconds.
type Sampler struct {
	ratio atomic.Uint32 // 0 if sampling is off; modified only with mu held

	mu                sync.Mutex
	until             int64  // when sampling stops; guarded by mu
	current, previous window // guarded by mu
}

// A window holds the samples that were collected since a point in time.
type window struct {
	began   int64
	samples int
	keys    Counts
}

// An Access is a sampled use of a key.
type Access struct {
	Key    []byte
	Write  bool
	Weight float64 // the number of accesses that this one represents
}

// Sampling reports whether sampling is enabled.
func (s *Sampler) Sampling() bool { return s.ratio.Load() != 0 }

// Add counts an access. If Top has not been called recently, it turns sampling off instead.
func (s *Sampler) Add(a Access, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now > s.until {
		s.ratio.Store(0)
	}
	if !s.Sampling() {
		return
	}
	s.rotate(now)
	s.current.keys.Add(a.Key, a.Write, a.Weight)
	s.current.samples++
	if s.current.samples%samplesPerRatio == 0 {
		s.ratio.Store(2 * s.ratio.Load())
	}
}

// rotate starts a new window if the current one has ended. The caller must hold s.mu.
func (s *Sampler) rotate(now int64) {
	age := now - s.current.began
	if age >= windowLength.Milliseconds() || !s.Sampling() {
		s.previous = s.current
		// Discard a window that is too old to describe the current load, or that has a gap.
		if age >= 2*windowLength.Milliseconds() || !s.Sampling() {
			s.previous = window{}
		}
		s.current = window{began: now, keys: Counts{}}
		s.ratio.Store(minRatio)
	}
}

// Top returns the most frequently accessed keys with their accesses per second, hottest first, and
// enables sampling for the next 30 seconds. The first call returns nothing, because no commands
// have been sampled yet.
func (s *Sampler) Top(now int64) []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = now + idleTimeout.Milliseconds()
	s.rotate(now)
	began := s.current.began
	if s.previous.keys != nil {
		began = s.previous.began
	}
	seconds := max(float64(now-began)/1000, 1)
	merged := Counts{}
	for _, w := range []window{s.previous, s.current} {
		for name, k := range w.keys {
			if merged[name] == nil {
				merged[name] = &Key{Key: k.Key}
			}
			merged[name].Reads += k.Reads / seconds
			merged[name].Writes += k.Writes / seconds
			merged[name].samples += k.samples
		}
	}
	return slices.DeleteFunc(merged.Sorted(), func(k Key) bool {
		commands := math.Round((k.Reads + k.Writes) * seconds)
		return k.samples < minSamples && commands > float64(k.samples*minRatio)
	})
}
