package netloop

import (
	"testing"
	"time"
)

// A busy event loop yields to the Go scheduler periodically, so that the runtime does not preempt
// it. The test drives a yielder with a simulated clock, for iteration times from 10 µs up to 10 ms.
// (skip counts the iterations that may pass without reading the clock.) In every case, the interval
// between yields must be at least yieldInterval and less than the runtime's 10 ms preemption
// threshold.
func TestYielder_YieldsBeforeTheRuntimeInterferesAndNotMuchMoreOften(t *testing.T) {
	const preemptAfter = 10 * time.Millisecond
	for iteration := 10 * time.Microsecond; iteration < preemptAfter; iteration += iteration / 8 {
		var y yielder
		var lastYield time.Duration
		for now := iteration; now < 10*preemptAfter; now += iteration {
			// Call the yielder in the same way as loop.await does.
			if y.skip > 0 {
				y.skip--
			} else if y.due(now) {
				if now-lastYield < yieldInterval {
					t.Fatalf("with iterations of %v, two yields were %v apart, want at least yieldInterval",
						iteration, now-lastYield)
				}
				lastYield = now
			}
			if now-lastYield >= preemptAfter {
				t.Fatalf("with iterations of %v, there was no yield for %v, want less than 10ms",
					iteration, now-lastYield)
			}
		}
	}
}
