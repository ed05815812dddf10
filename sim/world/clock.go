//go:build simulated

package world

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
)

// clock simulates a machine's wall clock and monotonic clock.
type clock struct {
	w      *World
	rate   float64       // speed of the wall clock relative to true time
	jumped time.Duration // offset of the wall clock due to jumps
	// shifted keeps the wall clock continuous when its rate changes.
	shifted time.Duration

	monotonicRate float64       // speed of the monotonic clock relative to true time
	suspendedAt   time.Time     // zero unless the machine is suspended
	missed        time.Duration // total duration of all earlier suspends
}

// newClock returns a clock for the machine with the given number. If the run includes clock faults,
// the wall clock runs up to 4% fast or slow, and the monotonic clock up to 10%. This stays within
// the 25% difference between two nodes that leases tolerate.
func newClock(w *World, number int) *clock {
	c := &clock{w: w, rate: 1, monotonicRate: 1}
	if w.has(kindClocks) {
		// Draw a value between -1 and 1 from this machine's own random stream.
		drift := 2*w.cfg.stream(streamClock+uint64(number)<<32).Float64() - 1
		c.monotonicRate += 0.1 * drift
		if !w.cfg.uses(featureSick) { // which needs a majority of correct clocks
			c.rate += 0.04 * drift
			w.disturbed = true
		}
	}
	return c
}

// elapsed reads the monotonic clock, which does not advance while the machine is suspended.
func (c *clock) elapsed() time.Duration {
	awake := cmp.Or(c.suspendedAt, time.Now()).Sub(c.w.began) - c.missed
	return time.Duration(float64(awake) * c.monotonicRate)
}

// wake restarts the monotonic clock if the machine is suspended.
func (c *clock) wake() {
	if !c.suspendedAt.IsZero() {
		c.missed += time.Since(c.suspendedAt)
		c.suspendedAt = time.Time{}
	}
	// After long suspends, a node continues its previous time until a majority confirms the new one.
	if c.missed.Milliseconds() > monoclock.MaxOffset {
		c.w.skew.behind = max(c.w.skew.behind, c.missed)
	}
}

// wallElapsed returns the time that has elapsed on the wall clock, including drift but excluding
// jumps.
func (c *clock) wallElapsed() time.Duration {
	return time.Duration(float64(time.Since(c.w.began))*c.rate) + c.shifted
}

// setRate changes the speed of the wall clock from now on.
func (c *clock) setRate(rate float64) {
	before := c.wallElapsed()
	c.rate = rate
	c.shifted += before - c.wallElapsed()
}

// correct sets the wall clock to the true time.
func (c *clock) correct() {
	c.jumped = 0
	c.shifted += time.Since(c.w.began) - c.wallElapsed()
}

// now reads the wall clock, and reports the reading to the world's clock skew tracker.
func (c *clock) now() time.Time {
	// A node that distrusts its wall clock follows its monotonic clock, which drifts in either direction
	// from the last comparison before the jump until the first one after it.
	if c.jumped.Abs().Milliseconds() > monoclock.MaxOffset {
		const betweenComparisons = 6 * time.Second
		drift := time.Duration((c.monotonicRate - 1) * float64(betweenComparisons))
		c.w.skew.observe(time.Now().Add(drift))
	}
	return c.w.skew.observe(c.w.began.Add(c.wallElapsed() + c.jumped).Round(0))
}

// correctClocks sets all wall clocks to the true time. A real operator would have to do the same,
// because a cross-partition write is rejected while the clocks of the partitions' leaders differ by
// more than 10 s.
func (w *World) correctClocks() {
	for _, m := range w.machines {
		m.clock.correct()
	}
}
