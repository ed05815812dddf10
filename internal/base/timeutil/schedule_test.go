package timeutil

import (
	"testing"
	"testing/synctest"
	"time"
)

// The cases run in sequence on one fake clock. Each sleeps for busy and then waits for
// Next(period), which must fire when the total time since the start equals want.
func TestSchedule_FiresAtMultiplesOfThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := NewSchedule(func() time.Duration { return time.Since(start) })
		for _, c := range []struct{ busy, period, want time.Duration }{
			{7 * time.Millisecond, 50 * time.Millisecond, 50 * time.Millisecond},
			{0, 50 * time.Millisecond, 100 * time.Millisecond},
			{33 * time.Millisecond, 250 * time.Millisecond, 250 * time.Millisecond},
			// The next multiple is less than 1 ms away, so Next waits for 1 ms instead.
			{49900 * time.Microsecond, 100 * time.Millisecond, 300900 * time.Microsecond},
		} {
			time.Sleep(c.busy)
			start := p.elapsed()
			<-p.Next(c.period)
			if got := p.elapsed(); got != c.want {
				t.Fatalf("Next(%v), called at %v, fired at %v, want %v", c.period, start, got, c.want)
			}
		}
	})
}

func TestSchedule_RestsUntilItIsTouched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 100 * time.Millisecond
		start := time.Now()
		s := NewSchedule(func() time.Duration { return time.Since(start) })
		var rested time.Duration
		s.AllowRest(func(d time.Duration) { rested = d })
		wakeUps := 0
		for ; s.elapsed() < time.Minute; wakeUps++ {
			<-s.Next(period)
		}
		if want := 30 + 57; wakeUps != want || len(s.delayed) > 2 {
			t.Errorf("%d wake-ups left %d timers, want %d and at most 2", wakeUps, len(s.delayed), want)
		}

		// A goroutine that is already waiting continues as if the Schedule had never rested.
		time.AfterFunc(250*time.Millisecond, s.Touch)
		for _, want := range []time.Duration{3 * period, 4 * period} {
			<-s.Next(period)
			if got := s.elapsed() - time.Minute; got != want {
				t.Errorf("after Touch, Next fired at %v, want %v", got, want)
			}
		}
		if want := 57250 * time.Millisecond; rested != want {
			t.Errorf("the rest lasted %v, want %v", rested, want)
		}
	})
}
