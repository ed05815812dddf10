// Package timeutil has the ways in which goroutines wait, and wake each other.
package timeutil

import (
	"context"
	"iter"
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
