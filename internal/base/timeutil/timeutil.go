// Package timeutil has the ways in which goroutines wait, and wake each other.
package timeutil

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Sleep waits for d. It returns false if ctx ends first.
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

// Ticks yields once in each period, until stop is closed.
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

// Signal wakes the goroutine that waits for c, whose capacity is 1. It never blocks: signals that
// were not received yet count as one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Every calls do once in each period, on a separate goroutine. stop waits for its end.
func Every(period time.Duration, do func()) (stop func()) {
	quit := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for range Ticks(quit, period) {
			do()
		}
	})
	return func() {
		close(quit)
		running.Wait()
	}
}

// Parallel calls do for 0 to count-1, with at most limit calls at a time, and waits for them.
// The first error ends the context of the others and is returned; no call begins after it.
func Parallel(ctx context.Context, count, limit int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup
	turns := make(chan struct{}, limit)
	for i := range count {
		turns <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		all.Go(func() {
			if err := do(ctx, i); err != nil {
				cancel(err)
			}
			<-turns
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// AlignedClock is the monotonic time since a node was opened. It aligns all periodic work of a
// node to the same moments. An idle node spends most of its CPU time on waking up, and with a
// ticker for each goroutine it would wake a third more often.
type AlignedClock func() time.Duration

// Next returns a channel that delivers at the next multiple of period, but not sooner than in a millisecond.
func (p AlignedClock) Next(period time.Duration) <-chan time.Time {
	return time.After(max(period-p()%period, time.Millisecond))
}
