package memory

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Expiry makes expired keys go first at the memory limit. While some may exist, no live key is evicted, and writes
// wait instead of being refused. Package sweeper deletes the keys, and calls Reclaim for that. The same holds for
// flushed keys that are not freed yet, but Limiter.Maintain frees those.
type Expiry struct {
	// Wanted receives when the sweeper should call Reclaim.
	Wanted chan struct{}

	usage      *store.Memory
	partitions Partitions
	running    atomic.Bool
	// pausedUntil ends the pause after a sweep that has not freed enough. Without a pause, a few keys that expire
	// all the time would delay writes forever.
	pausedUntil atomic.Pointer[time.Time]
	// convergesAt is when the followers have probably deleted the same keys as the last successful sweep or flush,
	// and have reported their memory.
	convergesAt atomic.Pointer[time.Time]
}

// minExpiryPause is the shortest pause after a sweep that has not freed enough.
const minExpiryPause = 100 * time.Millisecond

// isAhead reports whether a time is set and has not come yet.
func isAhead(at *time.Time) bool { return at != nil && time.Now().Before(*at) }

// pending reports whether the data exceeds the limit, and expired keys may be the reason.
func (x *Expiry) pending() bool { return x.usage.Over() && x.due() }

// due reports whether a sweep may free memory, and wakes the sweeper if so. Far above the limit, nothing waits for
// the sweeper.
func (x *Expiry) due() bool {
	limit := x.usage.Limit()
	// Flushed keys no longer count as data, but the segments of the hash table shrink only when they are purged.
	if limit >= MinLimit && x.usage.AwaitsPurge() {
		return true
	}
	if limit < MinLimit || x.usage.Data() > Ceiling(x.usage) || x.partitions.IsStandby() {
		return false
	}
	// A sweep resets the earliest time after it has set running, so they must be read in this order.
	due := x.usage.EarliestExpiry() < x.partitions.Now() || x.running.Load()
	if !due || isAhead(x.pausedUntil.Load()) {
		return false
	}
	timeutil.Signal(x.Wanted)
	return true
}

// outdatesFlags reports whether a follower may report a full memory only because of expired or flushed keys.
func (x *Expiry) outdatesFlags() bool {
	x.noteFlushes()
	return x.pending() || isAhead(x.convergesAt.Load())
}

// noteFlushes gives the followers time to report their memory after a large flush. Small flushes do not count,
// because a series of them would delay eviction for the followers forever.
func (x *Expiry) noteFlushes() {
	if x.usage.TakeFlushedBytes() > Slack(x.usage.Limit()) {
		x.convergesAt.Store(new(time.Now().Add(flagsDelay)))
	}
}

// Reclaim calls sweep if expired keys may keep the data above the limit. sweep returns whether it has brought
// the data below the limit. If not, the sweeper pauses for three times as long as it has worked.
func (x *Expiry) Reclaim(sweep func() (enough bool)) {
	if !x.pending() {
		return
	}
	x.running.Store(true)
	defer x.running.Store(false)
	began := time.Now()
	if sweep() {
		x.convergesAt.Store(new(time.Now().Add(flagsDelay)))
	} else {
		x.pausedUntil.Store(new(time.Now().Add(max(3*time.Since(began), minExpiryPause))))
	}
}
