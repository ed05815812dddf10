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
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// watchedInterval is the sampling interval while a console page is open in a browser, and
	// idleInterval is the interval at other times.
	watchedInterval = time.Second
	idleInterval    = 5 * time.Second
	// watchTimeout is how long a page is considered open after its last request.
	watchTimeout = 10 * time.Second
	// maxOperations is the number of commands that a sample lists individually. Less frequent
	// commands are summed under Others.
	maxOperations = 12
	// maxSamples is the number of samples retained for the charts. It covers 15 minutes while a
	// page is open, and 75 minutes otherwise.
	maxSamples = 900
)

// Others is the key in Sample.Operations for all commands that are not listed individually.
const Others = "others"

// A Sample holds the node's state at one point in time, and its rates since the previous sample.
type Sample struct {
	At         int64              `json:"t"`          // Unix time in milliseconds
	Seconds    float64            `json:"seconds"`    // time since the previous sample
	Operations map[string]float64 `json:"operations"` // calls per second, by command
	Errors     map[string]float64 `json:"errors"`     // error replies per second, by command
	CPU        float64            `json:"cpu"`        // CPU usage of the process, in cores
	FreeDisk   *uint64            `json:"free_disk"`  // in bytes; nil if unknown or there is no disk
	Limit      int64              `json:"limit"`      // limit for Memory; 0 means no limit
	Latency    [2]float64         `json:"latency"`    // p50 and p99 in seconds; 0 if no commands ran
	Memory     int64              `json:"memory"`     // in bytes
	Fsync      [2]float64         `json:"fsync"`      // p50 and p99 in seconds; 0 without fsyncs

	// Lag holds the number of log entries by which the slowest follower is behind, and the number
	// of entries that this node has not applied yet.
	Lag [2]uint64 `json:"lag"`

	Evicted     float64          `json:"evicted"`     // keys evicted per second
	Expired     float64          `json:"expired"`     // keys expired per second
	Rejected    float64          `json:"refused"`     // writes per second rejected by the memory limit
	Connections map[string]int64 `json:"connections"` // by protocol
	Network     [2]float64       `json:"network"`     // bytes received and sent per second
}

// Command holds the statistics for one command. The rates and latencies cover the most recent
// sampling interval.
type Command struct {
	Name   string  `json:"name"`
	Rate   float64 `json:"rate"`   // calls per second
	Errors float64 `json:"errors"` // errors per second
	P50    float64 `json:"p50"`    // in seconds
	P99    float64 `json:"p99"`
	Calls  uint64  `json:"calls"`  // total since the process started
	Failed uint64  `json:"failed"` // total errors since the process started
}

// A Recorder periodically samples a node's statistics and retains the recent samples for the
// console's charts. A single goroutine takes the samples by calling run. The methods that read them
// are safe for concurrent use.
type Recorder struct {
	source adminport.Source
	clock  func() time.Time
	wake   chan struct{} // signaled when a page is opened; capacity 1

	freeDisk   func() (uint64, error) // may be nil
	cpuSeconds float64                // process CPU time at the last sample
	events     eventFinder

	mu       sync.Mutex
	facts    stats.Facts // guarded by mu; from the last sample
	at       time.Time   // guarded by mu; when facts was collected
	watched  time.Time   // guarded by mu; time of the last request from a page
	samples  []Sample    // guarded by mu; oldest first
	commands []Command   // guarded by mu; from the last sample
}

func newRecorder(source adminport.Source, clock func() time.Time) *Recorder {
	r := &Recorder{source: source, clock: clock, wake: make(chan struct{}, 1), facts: source.Facts()}
	r.events.Add(metrics.Event{
		At: clock().UnixMilli(), Kind: eventStart, Text: "started, version " + r.facts.Node.Version,
	})
	return r
}

// run takes samples until ctx is done.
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
		r.takeSample()
		timer.Reset(r.interval())
	}
}

// interval returns the time until the next sample.
func (r *Recorder) interval() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clock().Sub(r.watched) < watchTimeout {
		return watchedInterval
	}
	return idleInterval
}

// watch records that a page is open, which switches to the shorter sampling interval.
func (r *Recorder) watch() {
	r.mu.Lock()
	now := r.clock()
	idle := now.Sub(r.watched) >= watchTimeout
	r.watched = now
	r.mu.Unlock()
	if idle {
		timeutil.Signal(r.wake)
	}
}

// takeSample records a new sample. The first call only initializes the counters, because rates need
// two readings.
func (r *Recorder) takeSample() {
	now := r.clock()
	f := r.source.Facts()
	user, system := metrics.CPUSeconds()
	var free *uint64
	if r.freeDisk != nil {
		if bytes, err := r.freeDisk(); err == nil {
			free = &bytes
		}
	}
	r.events.detect(&f, now)
	r.mu.Lock()
	defer r.mu.Unlock()
	seconds := now.Sub(r.at).Seconds()
	if !r.at.IsZero() && seconds < watchedInterval.Seconds()/2 {
		return // too soon; a page was opened just after a sample
	}
	if !r.at.IsZero() {
		var s Sample
		s, r.commands = compare(&r.facts, &f, seconds)
		s.At = now.UnixMilli()
		s.CPU = round((user + system - r.cpuSeconds) / seconds)
		s.FreeDisk = free
		if len(r.samples) == maxSamples {
			r.samples = slices.Delete(r.samples, 0, 1)
		}
		r.samples = append(r.samples, s)
	}
	r.facts = f
	r.at = now
	r.cpuSeconds = user + system
}

// lastFacts returns the statistics from the last sample. The caller must not modify the maps and
// slices in them.
func (r *Recorder) lastFacts() stats.Facts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.facts
}

// since returns the samples taken after the Unix time ms, in milliseconds, oldest first. It also
// returns the latest command statistics. The caller must not modify the results.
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

// compare computes a sample and per-command statistics from two readings that were taken the given
// number of seconds apart.
func compare(old, now *stats.Facts, seconds float64) (Sample, []Command) {
	// Clamp at zero, because CONFIG RESETSTAT resets the counters.
	rate := func(old, now uint64) float64 { return round(float64(now-min(old, now)) / seconds) }
	s := Sample{
		Seconds:     round(seconds),
		Limit:       now.Memory.LimitBytes,
		Memory:      now.Memory.UsedBytes,
		Connections: now.Server.Connections,
		Evicted:     rate(old.Node.Evicted, now.Node.Evicted),
		Expired:     rate(old.Node.Expired, now.Node.Expired),
		Rejected:    rate(old.Memory.RejectedWrites, now.Memory.RejectedWrites),
		Network: [2]float64{
			rate(old.Server.ReceivedBytes, now.Server.ReceivedBytes), rate(old.Server.SentBytes, now.Server.SentBytes),
		},
		Fsync: quantiles(difference(old.Log.Fsync, now.Log.Fsync)),
	}
	if now.Cluster != nil {
		s.Lag = [2]uint64{now.Cluster.Raft.MaxLag, now.Cluster.Raft.ApplyLag}
	}
	before := map[string]stats.Command{}
	for _, c := range old.Commands {
		before[c.Name] = c
	}
	var all stats.Histogram
	commands := make([]Command, 0, len(now.Commands))
	for _, c := range now.Commands {
		prev := before[c.Name]
		d := difference(prev.Latency, c.Latency)
		calls := d.Count()
		// Calls that were not timed are in the first bucket, where they would lower the quantiles.
		if untimed := c.Untimed - min(prev.Untimed, c.Untimed); untimed > 0 {
			d.Counts[0] -= min(untimed, d.Counts[0])
		}
		q := quantiles(d)
		command := Command{
			Name:   c.Name,
			Rate:   round(float64(calls) / seconds),
			Errors: rate(prev.Errors, c.Errors),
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
	// Each call sorts commands. The second one leaves them ordered by call rate for the caller.
	s.Errors = topRates(commands, func(c Command) float64 { return c.Errors })
	s.Operations = topRates(commands, func(c Command) float64 { return c.Rate })
	return s, commands
}

// topRates sorts commands in place by rate and returns the highest rates, keyed by command name.
// The remaining rates are summed under Others.
func topRates(commands []Command, rate func(Command) float64) map[string]float64 {
	slices.SortStableFunc(commands, func(a, b Command) int { return cmp.Compare(rate(b), rate(a)) })
	rates := map[string]float64{}
	for i, c := range commands {
		switch {
		case rate(c) == 0:
		case i < maxOperations:
			rates[c.Name] = rate(c)
		default:
			rates[Others] = round(rates[Others] + rate(c))
		}
	}
	return rates
}

// difference returns a histogram of the observations that were added between old and now.
func difference(old, now stats.Histogram) stats.Histogram {
	d := stats.Histogram{BoundsSeconds: now.BoundsSeconds, Counts: slices.Clone(now.Counts)}
	for i := range min(len(old.Counts), len(d.Counts)) {
		d.Counts[i] -= min(old.Counts[i], d.Counts[i])
	}
	return d
}

// sum adds b to a, modifying a's counts. The histograms must have the same bounds, but either may
// be empty.
func sum(a, b stats.Histogram) stats.Histogram {
	if len(a.Counts) == 0 {
		return b
	}
	for i := range min(len(a.Counts), len(b.Counts)) {
		a.Counts[i] += b.Counts[i]
	}
	return a
}

// quantiles returns the p50 and p99 of h.
func quantiles(h stats.Histogram) [2]float64 {
	return [2]float64{round(h.Quantile(.5)), round(h.Quantile(.99))}
}

// round rounds v to four significant digits. More precision would only make the responses larger.
func round(v float64) float64 {
	if v == 0 {
		return 0
	}
	// scale moves four digits in front of the decimal point. For example, it is 100 for 12.3456.
	scale := math.Pow(10, 3-math.Floor(math.Log10(math.Abs(v))))
	return math.Round(v*scale) / scale
}
