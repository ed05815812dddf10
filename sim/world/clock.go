//go:build faketime

package world

import (
	"cmp"
	"time"
)

// clock is the clock of a machine.
type clock struct {
	w      *World
	rate   float64       // of its time to the true time
	jumped time.Duration // error of the wall clock

	monotonicRate float64       // replaces rate for the monotonic clock
	suspendedAt   time.Time     // zero unless the machine is suspended
	missed        time.Duration // the duration of all earlier suspends
}

// newClock returns the clock of a machine. If the run has wrong clocks, the wall clock is up to 4 % fast or slow, and
// the monotonic clock up to 10 %. Leases allow for 25 % between two nodes.
func newClock(w *World, number int) *clock {
	c := &clock{w: w, rate: 1, monotonicRate: 1}
	if w.has(kindClocks) {
		drift := 2*w.cfg.stream(streamClock+uint64(number)<<32).Float64() - 1
		c.rate += 0.04 * drift
		c.monotonicRate += 0.1 * drift
	}
	return c
}

// elapsed reads the monotonic clock, which stops during a suspend.
func (c *clock) elapsed() time.Duration {
	awake := cmp.Or(c.suspendedAt, time.Now()).Sub(c.w.began) - c.missed
	return time.Duration(float64(awake) * c.monotonicRate)
}

// wake ends a suspend, if there is one.
func (c *clock) wake() {
	if !c.suspendedAt.IsZero() {
		c.missed += time.Since(c.suspendedAt)
		c.suspendedAt = time.Time{}
	}
}

// wallElapsed reads the wall clock without its jumps.
func (c *clock) wallElapsed() time.Duration {
	return time.Duration(float64(time.Since(c.w.began)) * c.rate)
}

func (c *clock) now() time.Time {
	return c.w.skew.note(c.w.began.Add(c.wallElapsed() + c.jumped).Round(0))
}

// correctClocks sets the wall clocks right, as an operator must: a write across partitions is refused
// while the clocks of their leaders differ by more than 10 s.
func (w *World) correctClocks() {
	for _, m := range w.machines {
		m.clock.jumped = time.Since(w.began) - m.clock.wallElapsed()
	}
}
