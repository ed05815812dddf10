package memory

import (
	"sync/atomic"
	"time"
)

// This file frees memory for a new replica. A node that is used as a cache is always full, yet it
// must be able to take over replicas from a node that was lost. Before it accepts such a replica,
// it therefore reports a shortage to its peers, and the leaders evict keys until the replica fits.

// An evictionRequest tracks a wait for those evictions. It is immutable.
type evictionRequest struct {
	shortfall int64     // smallest shortfall seen so far, in bytes
	giveUpAt  time.Time // extended whenever the shortfall decreases
	expiresAt time.Time // extended whenever a leader offers the replica again
}

// evictionTimeout is how long a node waits if eviction is not reducing the shortfall, for example
// because the policy evicts only keys with an expiry time and there are none.
const evictionTimeout = 10 * time.Second

// pendingEviction holds the current evictionRequest, or nil if there is none.
type pendingEviction struct {
	request atomic.Pointer[evictionRequest]
}

// active reports whether the node is still waiting for evictions.
func (w *pendingEviction) active() bool {
	r := w.request.Load()
	return r != nil && inFuture(&r.giveUpAt) && inFuture(&r.expiresAt)
}

// EvictsFor requests evictions to make space for a new replica of the given size, and reports
// whether the replica should wait for them. The caller should call it about once per second until
// it returns false. At that point, [FollowerAdmission] decides whether to accept the replica.
func (l *Limiter) EvictsFor(bytes int64) bool {
	if !l.Follower.Limited() || !l.Evictor.enabled() {
		return false
	}
	// The ceiling, at most 5/4 of the limit, is the size beyond which a follower stops accepting
	// data. Leave half of the space between the limit and the ceiling free for the entries that
	// follow the replica's snapshot. With a limit of 1,024 MiB and a ceiling of 1,280 MiB, for
	// example, the target is 1,152 MiB, so a full node that is offered a 200 MiB replica has a
	// shortfall of 72 MiB.
	limit := l.Usage.Limit()
	shortfall := l.Usage.Data() + bytes - (limit+Ceiling(l.Usage))/2
	if shortfall <= 0 {
		l.forReplica.request.Store(nil)
		return false
	}
	now := time.Now()
	// The request lapses after pauseAfterRejection (3 s) unless another call renews it. While it is
	// active, Limiter.Flags reports the shortage to the leaders.
	next := evictionRequest{shortfall, now.Add(evictionTimeout), now.Add(pauseAfterRejection)}
	// If the shortfall has not decreased, keep the old deadline for giving up.
	if last := l.forReplica.request.Load(); last != nil && now.Before(last.expiresAt) && shortfall >= last.shortfall {
		next.shortfall = last.shortfall
		next.giveUpAt = last.giveUpAt
	}
	l.forReplica.request.Store(&next)
	return l.forReplica.active()
}
