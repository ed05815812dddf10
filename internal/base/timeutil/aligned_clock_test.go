package timeutil

import (
	"testing"
	"testing/synctest"
	"time"
)

// The cases run in sequence on one fake clock. Each sleeps for busy and then waits for
// Next(period), which must fire when the total time since the start equals want.
func TestAlignedClock_FiresAtMultiplesOfThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := AlignedClock(func() time.Duration { return time.Since(start) })
		for _, c := range []struct{ busy, period, want time.Duration }{
			{7 * time.Millisecond, 50 * time.Millisecond, 50 * time.Millisecond},
			{0, 50 * time.Millisecond, 100 * time.Millisecond},
			{33 * time.Millisecond, 250 * time.Millisecond, 250 * time.Millisecond},
			// The next multiple is less than 1 ms away, so Next waits for 1 ms instead.
			{49900 * time.Microsecond, 100 * time.Millisecond, 300900 * time.Microsecond},
		} {
			time.Sleep(c.busy)
			start := p()
			<-p.Next(c.period)
			if got := p(); got != c.want {
				t.Fatalf("Next(%v), called at %v, fired at %v, want %v", c.period, start, got, c.want)
			}
		}
	})
}
