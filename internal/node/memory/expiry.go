package memory

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Expiry ensures that a node at its memory limit reclaims expired keys before it does anything more
// drastic. While expired keys may exist, no live key is evicted, and writes wait instead of being
// rejected. Package sweeper does the actual deletion, from within Reclaim.
//
// Flushed keys whose memory has not been freed yet are treated the same way, except that
// Limiter.Maintain frees them.
type Expiry struct {
	// Wanted is signaled when the sweeper should call Reclaim.
	Wanted chan struct{}

	usage      *store.Memory
	partitions Partitions
	running    atomic.Bool
	// pausedUntil is the end of the pause that follows a sweep which did not free enough memory.
	// Without this pause, a steady trickle of expiring keys would delay writes forever.
	pausedUntil atomic.Pointer[time.Time]
	// convergesAt is the time by which the followers should have deleted the same keys as the last
	// successful sweep or flush, and reported their new memory state.
	convergesAt atomic.Pointer[time.Time]
}

// minExpiryPause is the minimum pause after a sweep that did not free enough memory.
const minExpiryPause = 100 * time.Millisecond

// inFuture reports whether at is not nil and is later than the current time.
func inFuture(at *time.Time) bool { return at != nil && time.Now().Before(*at) }

// pending reports whether the data exceeds the limit and expired keys may be the cause.
func (x *Expiry) pending() bool { return x.usage.Over() && x.due() }

// due reports whether a sweep, a pass that deletes expired keys, might free memory, and if so wakes
// the sweeper. It returns false if the data exceeds Ceiling (at most 5/4 of the limit), because
// writes then no longer wait for the sweeper.
func (x *Expiry) due() bool {
	limit := x.usage.Limit()
	// Keys that FLUSHDB or FLUSHALL has removed stop counting as data immediately, but the hash
	// table's segments do not shrink until those keys are purged in the background.
	if limit >= MinLimit && x.usage.AwaitsPurge() {
		return true
	}
	// A sweep cannot help without a usable limit, or on a standby cluster, which mirrors another
	// cluster and deletes only the keys that its source deletes.
	if limit < MinLimit || x.usage.Data() > Ceiling(x.usage) || x.partitions.IsStandby() {
		return false
	}
	// The order of these two reads matters. A sweep sets running before it resets the earliest
	// expiry time, so reading them in the opposite order ensures that we do not miss a sweep that
	// is just starting.
	due := x.usage.EarliestExpiry() < x.partitions.Now() || x.running.Load()
	if !due || inFuture(x.pausedUntil.Load()) {
		return false
	}
	timeutil.Signal(x.Wanted)
	return true
}

// peerFlagsMayBeStale reports whether a follower might be reporting full memory only because it has
// not yet deleted expired or flushed keys. Nodes broadcast their memory state as flags, and a
// leader normally rejects writes or evicts live keys for a follower that is full. While this method
// returns true, the leader waits for a newer report instead.
func (x *Expiry) peerFlagsMayBeStale() bool {
	x.recordFlushes()
	return x.pending() || inFuture(x.convergesAt.Load())
}

// recordFlushes gives the followers time (flagsDelay) to report their memory state after a flush of
// more than 1/32 of the limit. Smaller flushes are ignored, because a steady series of them would
// delay eviction on behalf of followers forever.
func (x *Expiry) recordFlushes() {
	if x.usage.TakeFlushedBytes() > Slack(x.usage.Limit()) {
		x.convergesAt.Store(new(time.Now().Add(flagsDelay)))
	}
}

// Reclaim calls sweep if expired keys may be holding the data above the limit. sweep reports
// whether it brought the data below the limit. If it did not, further sweeps are suspended for
// three times as long as this one took, and for at least minExpiryPause.
func (x *Expiry) Reclaim(sweep func() (enough bool)) {
	if !x.pending() {
		return
	}
	x.running.Store(true)
	defer x.running.Store(false)
	start := time.Now()
	if sweep() {
		x.convergesAt.Store(new(time.Now().Add(flagsDelay)))
	} else {
		x.pausedUntil.Store(new(time.Now().Add(max(3*time.Since(start), minExpiryPause))))
	}
}
