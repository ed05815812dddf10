package snapshot

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// These tests run in a synctest bubble, where time is simulated, so they can check exact durations
// without actually waiting.

func TestPacer_KeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer(1<<20, time.Now)
		start := time.Now()
		for range 101 {
			check(t, p.Wait(context.Background(), 100<<10))
		}
		// The last call does not wait for its own bytes, so the total is 100 × 100 KiB at 1 MiB per
		// second.
		want := time.Duration(float64(100*100<<10) / (1 << 20) * float64(time.Second))
		if got := time.Since(start); got < want-time.Millisecond || got > want+time.Millisecond {
			t.Errorf("101 calls to Wait took %v, want %v", got, want)
		}
	})
}

func TestPacer_WaitAfterCoversItsOwnBytesAtTheCurrentRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer(0, time.Now)
		for rate, want := range map[int64]time.Duration{0: 0, 1000: time.Second, 500: 2 * time.Second} {
			p.SetRate(rate)
			start := time.Now()
			p.WaitAfter(t.Context(), 1000)
			if got := time.Since(start); got != want {
				t.Errorf("WaitAfter(1000) at %d bytes per second took %v, want %v", rate, got, want)
			}
		}
	})
}

func TestPacer_PauseIsNotFollowedByABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer(1000, time.Now)
		check(t, p.Wait(context.Background(), 1000))
		time.Sleep(time.Hour)
		start := time.Now()
		// The first write proceeds immediately, and each of the other two waits a second for its
		// predecessor.
		for range 3 {
			check(t, p.Wait(context.Background(), 1000))
		}
		if got := time.Since(start); got != 2*time.Second {
			t.Errorf("three 1000-byte writes after an idle hour took %v, want 2s", got)
		}
	})
}

func TestPacer_WaitStopsAtContextDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer(1, time.Now)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		// The first call never waits, but at one byte per second it delays the next call by about
		// 12 days.
		check(t, p.Wait(ctx, 1<<20))
		if err := p.Wait(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Wait() = %v, want context.DeadlineExceeded", err)
		}
	})
}

func TestPacer_DoesNotWaitWithoutLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var nilPacer *Pacer
		unbounded := NewPacer(0, time.Now)
		for _, p := range []*Pacer{nilPacer, unbounded} {
			for range 10 {
				check(t, p.Wait(context.Background(), 1<<30))
			}
		}
		if got := time.Since(start); got != 0 {
			t.Errorf("Wait without a limit took %v, want 0", got)
		}
	})
}
