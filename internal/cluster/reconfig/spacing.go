package reconfig

import "time"

// spacing limits how often an operation that briefly blocks a partition may start. Example: a leader
// transfer blocks one of n partitions for a moment, and so one of n requests. If all transfers happened at
// the same time, all requests would be delayed together. With spacing, only a few requests are delayed at
// any time. Used by one goroutine.
type spacing struct {
	interval time.Duration
	next     time.Time // earliest start of the next operation
}

const (
	// movesSpread is the minimum time in which a node starts one rebalancing move for every partition, if
	// it is the leader of all. A move costs a snapshot, three changes of the configuration, and a dozen
	// syncs on several nodes.
	movesSpread = 32 * time.Second
	// transfersSpread is the same for leader transfers. The partition is unavailable until the next leader is
	// elected and has committed an entry, which takes some tens of milliseconds.
	transfersSpread = 8 * time.Second
	// These are upper limits for clusters with few partitions, where the times above would be very long.
	maxMoveInterval     = 500 * time.Millisecond
	maxTransferInterval = 250 * time.Millisecond
)

func newSpacing(spread time.Duration, partitions int, maxInterval time.Duration) spacing {
	return spacing{interval: min(spread/time.Duration(partitions), maxInterval)}
}

// take reports whether an operation may start now, and counts it if so. Callers check only once per Every,
// so take allows for that delay, but not for more.
func (s *spacing) take(now time.Time) bool {
	if now.Before(s.next) {
		return false
	}
	if late := now.Add(-Every); s.next.Before(late) {
		s.next = late
	}
	s.next = s.next.Add(s.interval)
	return true
}

// ScalePause lengthens a pause between two passes over all partitions by its own length for each 100 partitions.
// Each pass takes longer with many partitions, and more changes then share an entry of the meta group, which
// every node must apply.
func ScalePause(pause time.Duration, partitions int) time.Duration {
	return pause * time.Duration(1+partitions/100)
}
