package timeutil

import "time"

// AlignedClock is the monotonic time since a node was opened. It aligns all periodic work of a
// node to the same moments. An idle node spends most of its CPU time on waking up, and with a
// ticker for each goroutine it would wake a third more often.
type AlignedClock func() time.Duration

// Next returns a channel that delivers at the next multiple of period, but not sooner than in a millisecond.
func (p AlignedClock) Next(period time.Duration) <-chan time.Time {
	return time.After(max(period-p()%period, time.Millisecond))
}
