package timeutil

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Sleep pauses for the duration d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Ticks returns an iterator that yields the current time once per period, until stop is closed.
func Ticks(stop <-chan struct{}, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for tick := time.Tick(period); ; {
			select {
			case <-stop:
				return
			case now := <-tick:
				if !yield(now) {
					return
				}
			}
		}
	}
}

// Signal wakes the goroutine waiting on c, which must have a capacity of 1. It never blocks.
// Signals sent before the receiver wakes up are coalesced into one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Every calls do once per period on a new goroutine. The returned function stops the goroutine and
// waits for it to exit.
func Every(period time.Duration, do func()) (stop func()) {
	quit := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for range Ticks(quit, period) {
			do()
		}
	})
	return func() {
		close(quit)
		wg.Wait()
	}
}

// Parallel calls do for each i from 0 to count-1, running at most limit calls concurrently, and
// waits for them to return. If a call fails, Parallel cancels the context of the running calls,
// starts no new ones, and returns that first error.
func Parallel(ctx context.Context, count, limit int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	sem := make(chan struct{}, limit)
	for i := range count {
		sem <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			if err := do(ctx, i); err != nil {
				cancel(err)
			}
			<-sem
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
