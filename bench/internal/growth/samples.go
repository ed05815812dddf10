package growth

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
)

const (
	sampleEvery = 2 * time.Second
	callers     = 8 // half of them write
)

// Sample is the state of the cluster at the end of a period, and the calls of the paced callers in it.
type Sample struct {
	At         float64 `json:"at"`    // seconds since the load began
	Nodes      int     `json:"nodes"` // with replicas
	Partitions int     `json:"partitions"`
	MedianMs   float64 `json:"median_ms"`
	SlowestMs  float64 `json:"slowest_ms"`
	Failed     int64   `json:"failed"`
	Error      string  `json:"error,omitempty"` // of the first call that failed
}

// sampler runs the paced callers, and asks for the status, until stop.
type sampler struct {
	began    time.Time
	statuses chan peer.VegaStatus // gets each status for which somebody waits
	end      context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex
	latest  Sample   // guarded by mu; only the fields from the status
	samples []Sample // guarded by mu
}

func startSampler(ctx context.Context, o Options, db *load.Vega, addr string) *sampler {
	s := &sampler{began: time.Now(), statuses: make(chan peer.VegaStatus)}
	sampling, end := context.WithCancel(ctx)
	s.end = end
	paced := load.PacedCallers{
		Library: db, Readers: callers / 2, Writers: callers / 2, Keys: o.Keys, Value: strings.Repeat("v", valueBytes),
		Every: time.Duration(callers / o.Rate * float64(time.Second)),
	}
	s.running.Go(func() {
		for sampling.Err() == nil {
			period, cancel := context.WithTimeout(sampling, sampleEvery)
			s.add(paced.Run(ctx, period.Done()))
			cancel()
		}
	})
	s.running.Go(func() { s.watch(sampling, addr) })
	return s
}

// now returns the seconds since the load began.
func (s *sampler) now() float64 { return time.Since(s.began).Seconds() }

// add records a period.
func (s *sampler) add(o load.Outcome) {
	o.Get.Merge(o.Set)
	if o.Get.TotalCount() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sample := s.latest
	sample.At, sample.Failed = s.now(), o.Failed
	sample.MedianMs = float64(o.Get.ValueAtQuantile(50)) / 1e6
	sample.SlowestMs = float64(o.Get.Max()) / 1e6
	if o.Err != nil {
		sample.Error = o.Err.Error()
	}
	s.samples = append(s.samples, sample)
}

// watch asks for the status once a second until ctx ends.
func (s *sampler) watch(ctx context.Context, addr string) {
	for ctx.Err() == nil {
		if status, err := peer.AskVega(ctx, addr); err == nil {
			s.note(&status)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (s *sampler) note(status *peer.VegaStatus) {
	latest := Sample{Partitions: len(status.Partitions)}
	for _, n := range status.Nodes {
		if n.Replicas > 0 {
			latest.Nodes++
		}
	}
	s.mu.Lock()
	s.latest = latest
	s.mu.Unlock()
	select {
	case s.statuses <- *status:
	default:
	}
}

// stop waits for the calls in progress, and returns the samples.
func (s *sampler) stop() []Sample {
	s.end()
	s.running.Wait()
	return s.samples
}
