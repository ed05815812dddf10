//go:build faketime

package world

import "time"

// clock is the clock of a machine.
type clock struct {
	w      *World
	rate   float64       // of its time to the true time
	jumped time.Duration // error of the wall clock
}

// newClock returns a clock that is up to 4 % fast or slow, if the run has wrong clocks. Leases
// allow for 10 % between two nodes.
func newClock(w *World, number int) *clock {
	c := &clock{w: w, rate: 1}
	if w.has(kindClocks) {
		c.rate = 0.96 + w.cfg.stream(streamClock+uint64(number)<<32).Float64()*0.08
	}
	return c
}

func (c *clock) elapsed() time.Duration {
	return time.Duration(float64(time.Since(c.w.began)) * c.rate)
}

func (c *clock) now() time.Time { return c.w.skew.note(c.w.began.Add(c.elapsed() + c.jumped).Round(0)) }

// correctClocks sets the wall clocks right, as an operator must: a write across partitions is refused
// while the clocks of their leaders differ by more than 10 s.
func (w *World) correctClocks() {
	for _, m := range w.machines {
		m.clock.jumped = time.Since(w.began) - m.clock.elapsed()
	}
}
