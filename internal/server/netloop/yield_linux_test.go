package netloop

import (
	"testing"
	"time"
)

// A busy event loop yields to the Go scheduler periodically, so that the runtime does not preempt
// it. The test drives a yielder with a simulated clock, for iteration times from 10 µs up to 10 ms.
// (skip counts the iterations that may pass without reading the clock.) In every case, the interval
// between yields must be at least yieldEvery and less than the runtime's 10 ms preemption
// threshold.
func TestYielder_YieldsBeforeTheRuntimeInterferesAndNotMuchMoreOften(t *testing.T) {
	const preempted = 10 * time.Millisecond
	for turn := 10 * time.Microsecond; turn < preempted; turn += turn / 8 {
		var y yielder
		var last time.Duration
		for now := turn; now < 10*preempted; now += turn {
			if y.skip > 0 {
				y.skip--
			} else if y.due(now) {
				if now-last < yieldEvery {
					t.Fatalf("with iterations of %v, two yields were %v apart, want at least yieldEvery",
						turn, now-last)
				}
				last = now
			}
			if now-last >= preempted {
				t.Fatalf("with iterations of %v, there was no yield for %v, want less than 10ms", turn, now-last)
			}
		}
	}
}
