package hotkeys

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Profiler adds up the time and the bytes of commands by key, from HOTKEYS START to HOTKEYS STOP. It is
// safe for concurrent use, and its zero value is ready.
type Profiler struct {
	active atomic.Bool

	mu                 sync.Mutex
	profile            *Profile          // guarded by mu; nil: none since the last Reset
	byTime, byBytes    metrics.KeyCounts // guarded by mu
	userCPU, systemCPU float64           // guarded by mu; seconds of the process at the start
}

// Options are the arguments of HOTKEYS START.
type Options struct {
	CPU, Net bool
	Count    int           // keys in each result
	Duration time.Duration // 0: until Stop
	Sample   int64         // one of this many commands is counted; at least 1
	Slots    []uint16      // sorted; nil: all
}

// Profile is the result of a Profiler.
type Profile struct {
	Options
	Active  bool
	Began   time.Time
	Elapsed time.Duration
	// All is the cost of all commands, Selected of those in Slots, and Sampled of those that were counted by key.
	All, Selected, Sampled Cost
	UserCPU, SystemCPU     time.Duration    // of the whole process
	ByTime, ByBytes        []metrics.HotKey // in microseconds and in bytes
}

// Cost is the time that commands were executed for, and the size of their requests and replies.
type Cost struct {
	Time  time.Duration
	Bytes int64
}

func (c *Cost) add(other Cost) {
	c.Time += other.Time
	c.Bytes += other.Bytes
}

// Use is one command for a Profiler. Its keys share the cost equally.
type Use struct {
	Cost
	Keys  [][]byte // stored keys
	Write bool
}

// Active reports whether the profiler wants commands.
func (p *Profiler) Active() bool { return p.active.Load() }

// Start replaces the last profile with a new one. It returns false if one is active.
func (p *Profiler) Start(o Options, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advance(now) {
		return false
	}
	p.profile = &Profile{Options: o, Active: true, Began: now}
	p.byTime = metrics.KeyCounts{}
	p.byBytes = metrics.KeyCounts{}
	p.userCPU, p.systemCPU = metrics.CPUSeconds()
	p.active.Store(true)
	return true
}

// Stop ends the active profile. It returns false if there is none.
func (p *Profiler) Stop(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.advance(now) {
		return false
	}
	p.stop()
	return true
}

// Reset frees the last profile. It returns false if that is active.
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

// advance ends the profile if its duration is over, and reports whether it is active. mu is held.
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

// stop ends the active profile. mu is held.
func (p *Profiler) stop() {
	p.updateCPU()
	p.profile.Active = false
	p.active.Store(false)
}

func (p *Profiler) updateCPU() {
	user, system := metrics.CPUSeconds()
	p.profile.UserCPU = time.Duration((user - p.userCPU) * float64(time.Second))
	p.profile.SystemCPU = time.Duration((system - p.systemCPU) * float64(time.Second))
}

// Record counts a command. It returns false if no profile is active.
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

func (o *Options) selects(key []byte) bool {
	if o.Slots == nil {
		return true
	}
	_, found := slices.BinarySearch(o.Slots, ring.Slot(key))
	return found
}

// Profile returns the current or last profile; ok is false if there is none.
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
