package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// watchedEvery and idleEvery are the times between two samples with and without an open page.
	watchedEvery = time.Second
	idleEvery    = 5 * time.Second
	// watchedFor is how long a page counts as open after its last request.
	watchedFor = 10 * time.Second
	// operationsKept is the number of commands in a sample. Less frequent ones are added up as Others.
	operationsKept = 12
	// samplesKept is how far the charts reach back: 15 minutes with an open page, 75 without one.
	samplesKept = 900
)

// Others is the name of the commands in Sample.Operations that have no entry of their own.
const Others = "others"

// Sample is the state of the node at one moment, and its rates since the previous sample.
type Sample struct {
	At         int64              `json:"t"`          // unix ms
	Seconds    float64            `json:"seconds"`    // since the previous sample
	Operations map[string]float64 `json:"operations"` // calls per second, by command
	Errors     map[string]float64 `json:"errors"`     // error replies per second, by command
	CPU        float64            `json:"cpu"`        // cores that the process has used
	FreeDisk   *uint64            `json:"free_disk"`  // bytes; nil: unknown, or no disk
	Limit      int64              `json:"limit"`      // of Memory; 0: none
	Latency    [2]float64         `json:"latency"`    // p50 and p99 of all commands in seconds; 0: none
	Memory     int64              `json:"memory"`     // bytes
	Fsync      [2]float64         `json:"fsync"`      // p50 and p99 in seconds; 0: none

	// entries that the slowest follower lacks, and that this node has not applied yet
	Lag [2]uint64 `json:"lag"`

	Evicted     float64          `json:"evicted"`     // keys per second that the memory limit removed
	Expired     float64          `json:"expired"`     // keys per second
	Refused     float64          `json:"refused"`     // writes per second that the memory limit refused
	Connections map[string]int64 `json:"connections"` // by protocol
	Network     [2]float64       `json:"network"`     // bytes per second received and sent
}

// Command is the work of one command during the last seconds.
type Command struct {
	Name   string  `json:"name"`
	Rate   float64 `json:"rate"`   // calls per second
	Errors float64 `json:"errors"` // per second
	P50    float64 `json:"p50"`    // seconds
	P99    float64 `json:"p99"`
	Calls  uint64  `json:"calls"`  // since the start of the process
	Failed uint64  `json:"failed"` // errors since then
}

// Recorder samples a node's statistics. One goroutine runs it; the other methods are safe for concurrent use.
type Recorder struct {
	source admin.Source
	clock  func() time.Time
	wake   chan struct{} // capacity 1: a page was opened

	freeDisk   func() (uint64, error) // may be nil
	cpuSeconds float64                // of the process at the last sample
	events     eventFinder

	mu       sync.Mutex
	facts    stats.Facts // guarded by mu; of the last sample
	at       time.Time   // guarded by mu; time of facts
	watched  time.Time   // guarded by mu; last request of a page
	samples  []Sample    // guarded by mu; oldest first
	commands []Command   // guarded by mu; of the last sample
}

func newRecorder(source admin.Source, clock func() time.Time) *Recorder {
	r := &Recorder{source: source, clock: clock, wake: make(chan struct{}, 1), facts: source.Facts()}
	r.events.Add(metrics.Event{
		At: clock().UnixMilli(), Kind: eventStart, Text: "started, version " + r.facts.Node.Version,
	})
	return r
}

// run takes samples until ctx ends.
func (r *Recorder) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-timer.C:
		}
		r.take()
		timer.Reset(r.pause())
	}
}

// pause returns the time until the next sample.
func (r *Recorder) pause() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clock().Sub(r.watched) < watchedFor {
		return watchedEvery
	}
	return idleEvery
}

// watch notes that a page is open.
func (r *Recorder) watch() {
	r.mu.Lock()
	now := r.clock()
	idle := now.Sub(r.watched) >= watchedFor
	r.watched = now
	r.mu.Unlock()
	if idle {
		timeutil.Signal(r.wake)
	}
}

// take adds a sample. The first call only notes the counters.
func (r *Recorder) take() {
	now := r.clock()
	f := r.source.Facts()
	user, system := metrics.CPUSeconds()
	var free *uint64
	if r.freeDisk != nil {
		if bytes, err := r.freeDisk(); err == nil {
			free = &bytes
		}
	}
	r.events.look(&f, now)
	r.mu.Lock()
	defer r.mu.Unlock()
	seconds := now.Sub(r.at).Seconds()
	if !r.at.IsZero() && seconds < watchedEvery.Seconds()/2 {
		return // a page was opened just after a sample
	}
	if !r.at.IsZero() {
		var s Sample
		s, r.commands = compare(&r.facts, &f, seconds)
		s.At = now.UnixMilli()
		s.CPU = round((user + system - r.cpuSeconds) / seconds)
		s.FreeDisk = free
		if len(r.samples) == samplesKept {
			r.samples = slices.Delete(r.samples, 0, 1)
		}
		r.samples = append(r.samples, s)
	}
	r.facts = f
	r.at = now
	r.cpuSeconds = user + system
}

// lastFacts returns the facts of the last sample. The caller must not change their maps and slices.
func (r *Recorder) lastFacts() stats.Facts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.facts
}

// since returns the samples after a time in unix ms, the oldest first, and the last commands. The
// caller must not change them.
func (r *Recorder) since(ms int64) ([]Sample, []Command) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := []Sample{}
	for _, s := range r.samples {
		if s.At > ms {
			all = append(all, s)
		}
	}
	return all, r.commands
}

// compare returns what has happened between two moments.
func compare(old, now *stats.Facts, seconds float64) (Sample, []Command) {
	// CONFIG RESETSTAT sets counters back to zero.
	rate := func(old, now uint64) float64 { return round(float64(now-min(old, now)) / seconds) }
	s := Sample{
		Seconds:     round(seconds),
		Limit:       now.Memory.LimitBytes,
		Memory:      now.Memory.UsedBytes,
		Connections: now.Server.Connections,
		Evicted:     rate(old.Node.Evicted, now.Node.Evicted),
		Expired:     rate(old.Node.Expired, now.Node.Expired),
		Refused:     rate(old.Memory.RefusedWrites, now.Memory.RefusedWrites),
		Network: [2]float64{
			rate(old.Server.ReceivedBytes, now.Server.ReceivedBytes), rate(old.Server.SentBytes, now.Server.SentBytes),
		},
		Fsync: quantiles(difference(old.Log.Fsync, now.Log.Fsync)),
	}
	if now.Cluster != nil {
		s.Lag = [2]uint64{now.Cluster.Raft.MostLag, now.Cluster.Raft.ApplyLag}
	}
	before := map[string]stats.Command{}
	for _, c := range old.Commands {
		before[c.Name] = c
	}
	var all stats.Histogram
	commands := make([]Command, 0, len(now.Commands))
	for _, c := range now.Commands {
		was := before[c.Name]
		d := difference(was.Latency, c.Latency)
		q := quantiles(d)
		command := Command{
			Name:   c.Name,
			Rate:   round(float64(d.Count()) / seconds),
			Errors: rate(was.Errors, c.Errors),
			P50:    q[0],
			P99:    q[1],
			Calls:  c.Latency.Count(),
			Failed: c.Errors,
		}
		commands = append(commands, command)
		if command.Rate > 0 {
			all = sum(all, d)
		}
	}
	s.Latency = quantiles(all)
	s.Errors = largest(commands, func(c Command) float64 { return c.Errors })
	s.Operations = largest(commands, func(c Command) float64 { return c.Rate })
	return s, commands
}

// largest sorts commands by a rate, and returns the highest rates by name. It adds up the rest as Others.
func largest(commands []Command, rate func(Command) float64) map[string]float64 {
	slices.SortStableFunc(commands, func(a, b Command) int { return cmp.Compare(rate(b), rate(a)) })
	rates := map[string]float64{}
	for i, c := range commands {
		switch {
		case rate(c) == 0:
		case i < operationsKept:
			rates[c.Name] = rate(c)
		default:
			rates[Others] = round(rates[Others] + rate(c))
		}
	}
	return rates
}

// difference returns the durations that were added to a histogram.
func difference(old, now stats.Histogram) stats.Histogram {
	d := stats.Histogram{BoundsSeconds: now.BoundsSeconds, Counts: slices.Clone(now.Counts)}
	for i := range min(len(old.Counts), len(d.Counts)) {
		d.Counts[i] -= min(old.Counts[i], d.Counts[i])
	}
	return d
}

// sum adds two histograms with the same bounds. Either may be empty.
func sum(a, b stats.Histogram) stats.Histogram {
	if len(a.Counts) == 0 {
		return b
	}
	for i := range min(len(a.Counts), len(b.Counts)) {
		a.Counts[i] += b.Counts[i]
	}
	return a
}

func quantiles(h stats.Histogram) [2]float64 {
	return [2]float64{round(h.Quantile(.5)), round(h.Quantile(.99))}
}

// round keeps four digits, because more would only make the page's requests longer.
func round(v float64) float64 {
	if v == 0 {
		return 0
	}
	scale := math.Pow(10, 3-math.Floor(math.Log10(math.Abs(v))))
	return math.Round(v*scale) / scale
}
