package hotkeys

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Profiler accumulates the execution time and network bytes of commands, per key, between HOTKEYS
// START and HOTKEYS STOP. It is safe for concurrent use, and the zero value is ready to use.
type Profiler struct {
	active atomic.Bool

	mu                 sync.Mutex
	profile            *Profile         // guarded by mu; nil before Start and after Reset
	byTime, byBytes    keysample.Counts // guarded by mu
	userCPU, systemCPU float64          // guarded by mu; process CPU seconds at Start
}

// Options are the arguments of HOTKEYS START.
type Options struct {
	CPU, Net bool
	Count    int           // number of keys to report per metric
	Duration time.Duration // zero means until Stop is called
	Sample   int64         // count one in Sample commands; at least 1
	Slots    []uint16      // sorted; nil means all slots
}

// Profile holds the measurements that a Profiler has collected.
type Profile struct {
	Options
	Active  bool
	Began   time.Time
	Elapsed time.Duration
	// All is the total cost of all commands. Selected covers the commands with a key in Slots, and
	// Sampled covers the selected commands that were sampled and attributed to keys.
	All, Selected, Sampled Cost
	UserCPU, SystemCPU     time.Duration   // for the whole process
	ByTime, ByBytes        []keysample.Key // in microseconds and bytes, respectively
}

// Cost is the execution time of some commands and the combined size of their requests and replies.
type Cost struct {
	Time  time.Duration
	Bytes int64
}

func (c *Cost) add(other Cost) {
	c.Time += other.Time
	c.Bytes += other.Bytes
}

// Use describes one executed command. The Profiler divides its cost equally among its keys.
type Use struct {
	Cost
	Keys  [][]byte // as stored, including any database prefix
	Write bool
}

// Active reports whether a profile is being collected, in which case the caller should pass each
// command to Record.
func (p *Profiler) Active() bool { return p.active.Load() }

// Start begins a new profile and discards the previous one. It returns false if a profile is
// already active.
func (p *Profiler) Start(o Options, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advance(now) {
		return false
	}
	p.profile = &Profile{Options: o, Active: true, Began: now}
	p.byTime = keysample.Counts{}
	p.byBytes = keysample.Counts{}
	p.userCPU, p.systemCPU = metrics.CPUSeconds()
	p.active.Store(true)
	return true
}

// Stop stops the active profile. It returns false if no profile is active.
func (p *Profiler) Stop(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.advance(now) {
		return false
	}
	p.stop()
	return true
}

// Reset discards the last profile. It returns false if that profile is still active.
func (p *Profiler) Reset(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advance(now) {
		return false
	}
	p.profile = nil
	p.byTime = nil
	p.byBytes = nil
	return true
}

// advance updates the elapsed time, stops the profile if its duration has passed, and reports
// whether it is still active. p.mu must be held.
func (p *Profiler) advance(now time.Time) bool {
	r := p.profile
	if r == nil || !r.Active {
		return false
	}
	r.Elapsed = now.Sub(r.Began)
	if r.Duration > 0 && r.Elapsed >= r.Duration {
		r.Elapsed = r.Duration
		p.stop()
	}
	return r.Active
}

// stop stops the active profile. p.mu must be held.
func (p *Profiler) stop() {
	p.updateCPU()
	p.profile.Active = false
	p.active.Store(false)
}

// updateCPU stores in the profile the CPU time that the process has used since Start. p.mu must be
// held.
func (p *Profiler) updateCPU() {
	user, system := metrics.CPUSeconds()
	p.profile.UserCPU = time.Duration((user - p.userCPU) * float64(time.Second))
	p.profile.SystemCPU = time.Duration((system - p.systemCPU) * float64(time.Second))
}

// Record adds a command to the active profile. It returns false if no profile is active.
func (p *Profiler) Record(use *Use, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.advance(now) {
		return false
	}
	r := p.profile
	r.All.add(use.Cost)
	if r.Slots != nil && !slices.ContainsFunc(use.Keys, r.selects) {
		return true
	}
	r.Selected.add(use.Cost)
	if rand.Int64N(r.Sample) != 0 {
		return true
	}
	r.Sampled.add(use.Cost)
	share := 1 / float64(max(len(use.Keys), 1))
	for _, key := range use.Keys {
		if !r.selects(key) {
			continue
		}
		if r.CPU {
			p.byTime.Add(key, use.Write, share*float64(use.Time)/float64(time.Microsecond))
		}
		if r.Net {
			p.byBytes.Add(key, use.Write, share*float64(use.Bytes))
		}
	}
	return true
}

// selects reports whether key is in one of the profiled slots.
func (o *Options) selects(key []byte) bool {
	if o.Slots == nil {
		return true
	}
	_, found := slices.BinarySearch(o.Slots, ring.Slot(key))
	return found
}

// Profile returns the active profile, or else the most recent one. If there is neither, ok is
// false.
func (p *Profiler) Profile(now time.Time) (r Profile, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.profile == nil {
		return r, false
	}
	if p.advance(now) {
		p.updateCPU()
	}
	r = *p.profile
	r.ByTime = p.byTime.Sorted()[:min(len(p.byTime), r.Count)]
	r.ByBytes = p.byBytes.Sorted()[:min(len(p.byBytes), r.Count)]
	return r, true
}
