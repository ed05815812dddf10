package reconfig

import "time"

// spacing is a rate limiter for operations that briefly block a partition. For example, a leader
// transfer blocks one of n partitions, and therefore one in n requests. If all transfers ran at the
// same time, every request would be delayed. Spreading them out means that only a small fraction of
// requests is affected at any moment.
//
// It is not safe for concurrent use.
type spacing struct {
	interval time.Duration
	next     time.Time // earliest time at which the next operation may start
}

const (
	// movesSpread is the minimum time that a node leading every partition needs to start one
	// rebalancing move for each of them. A move costs a snapshot, three configuration changes, and
	// a dozen fsyncs across several nodes.
	movesSpread = 32 * time.Second
	// transfersSpread is the equivalent of movesSpread for leader transfers. A transfer makes the
	// partition unavailable until the new leader has been elected and has committed an entry, which
	// takes tens of milliseconds.
	transfersSpread = 8 * time.Second
	// These constants cap the interval between operations, which would otherwise be very long in a
	// cluster with few partitions.
	maxMoveInterval     = 500 * time.Millisecond
	maxTransferInterval = 250 * time.Millisecond
)

func newSpacing(spread time.Duration, partitions int, maxInterval time.Duration) spacing {
	return spacing{interval: min(spread/time.Duration(partitions), maxInterval)}
}

// take reports whether an operation may start now, and if so, charges it to the limiter. Callers
// poll only at the interval [Every], so take allows a burst that makes up for one polling interval.
// Being idle for longer does not allow a larger burst.
func (s *spacing) take(now time.Time) bool {
	if now.Before(s.next) {
		return false
	}
	// Let next trail the clock by at most one polling interval, which bounds the burst.
	if earliest := now.Add(-Every); s.next.Before(earliest) {
		s.next = earliest
	}
	s.next = s.next.Add(s.interval)
	return true
}

// ScalePause scales the pause between two passes over all partitions, adding its original length
// once for every 100 partitions. A pass takes longer when there are many partitions, and a longer
// pause lets more changes share one meta group entry, which every node has to apply.
func ScalePause(pause time.Duration, partitions int) time.Duration {
	return pause * time.Duration(1+partitions/100)
}
