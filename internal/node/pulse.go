package node

import "time"

// pulse is the monotonic time since the node was opened. It lets all periodic work of a node begin
// at the same moments. A node at rest spends most of its CPU time on waking up, and with a ticker
// for each goroutine it would wake a third more often.
type pulse func() time.Duration

// next returns a channel that delivers at the next multiple of period, but not sooner than in a millisecond.
func (p pulse) next(period time.Duration) <-chan time.Time {
	return time.After(max(period-p()%period, time.Millisecond))
}
