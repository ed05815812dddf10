package watchdog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// With a timeout of 10 ms, a takeover happens 10 to 20 ms after a step begins. A step of 9 ms must
// therefore never be taken over, and a step of 21 ms always must. The test runs on synctest's fake
// clock, so these durations are exact.
func TestWatchdog_TakesOverOnlyFromASlowStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var takeovers atomic.Int32
		dog := New(10*time.Millisecond, func() { takeovers.Add(1) })
		run := func(d time.Duration) bool {
			step := dog.Begin()
			<-time.After(d)
			return dog.End(step)
		}
		for round := range int32(3) {
			for range 100 {
				if !run(9 * time.Millisecond) {
					t.Fatal("End() = false after a step shorter than the timeout, want true")
				}
			}
			// Stay idle so that, in later rounds, the timer stops and Begin has to rearm it.
			<-time.After(time.Duration(round) * time.Second)
			if run(21*time.Millisecond) || takeovers.Load() != round+1 {
				t.Fatalf("round %d: slow step was not taken over exactly once; total takeovers = %d, want %d",
					round, takeovers.Load(), round+1)
			}
		}
		<-time.After(time.Second)
		if dog.armed.Load() {
			t.Error("timer is still armed after the loop went idle")
		}
	})
}
