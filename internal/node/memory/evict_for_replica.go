package memory

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file frees memory for a new replica. A node that is used as a cache is always full, yet it
// must be able to take over replicas from a node that was lost. Before it accepts such a replica,
// it therefore reports a shortage to its peers, and the leaders evict keys until the replica fits.
// The node does the same for the temporary copy that a split makes.

// An evictionRequest tracks a wait for those evictions. It is immutable.
type evictionRequest struct {
	shortfall int64     // smallest shortfall seen so far, in bytes
	target    int64     // size to which this node's own evictor reduces the data, in bytes
	giveUpAt  time.Time // extended whenever the shortfall decreases
	expiresAt time.Time // extended by each call to EvictsFor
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

// lowered returns the size to which the evictor must reduce the data, given the memory limit.
func (w *pendingEviction) lowered(limit int64) int64 {
	if r := w.request.Load(); r != nil && w.active() {
		return min(limit, r.target)
	}
	return limit
}

// CoveredShare estimates the fraction of a table's bytes that the eviction policy may evict. It samples
// the sizes of those keys, because they may be much smaller than the others.
func (e *Evictor) CoveredShare(table *store.Table) float64 {
	policy := e.policy.Load()
	if policy == nil || !e.Enabled() {
		return 0
	}
	st := table.Stats()
	eligible := policy.eligible(&st)
	if eligible == 0 || eligible == st.Entries {
		return float64(min(eligible, 1))
	}
	const sampleSize = 512
	var keys, bytes int64
	table.Scan(0, sampleSize, func(entry *store.Entry) {
		if e.Covers(entry) {
			keys++
			bytes += entry.Memory()
		}
	})
	return min(float64(bytes/max(keys, 1))*float64(eligible)/float64(max(st.Data, 1)), 1)
}

// EvictsFor requests evictions to make space for a new replica or a split's copy of the given size,
// and reports whether the caller should wait for them. The caller should call it at least once per
// second until it returns false. At that point, [FollowerAdmission] decides whether to accept a
// replica. A size of zero withdraws the request.
func (l *Limiter) EvictsFor(bytes int64) bool {
	if !l.Follower.Limited() || !l.Evictor.Enabled() {
		return false
	}
	// The ceiling, at most 5/4 of the limit, is the size beyond which a follower stops accepting
	// data. Leave half of the space between the limit and the ceiling free for the entries that
	// follow the replica's snapshot. With a limit of 1,024 MiB and a ceiling of 1,280 MiB, for
	// example, the target is 1,152 MiB, so a full node that is offered a 200 MiB replica has a
	// shortfall of 72 MiB.
	limit := l.Usage.Limit()
	data := l.Usage.Data()
	shortfall := data + bytes - (limit+Ceiling(l.Usage))/2
	pending := &l.Evictor.pending
	if shortfall <= 0 || bytes == 0 {
		pending.request.Store(nil)
		return false
	}
	// Other leaders evict in steps when they see this node's flag. For the partitions that this node
	// leads, lower its own evictor's target at a similar pace.
	target := max(pending.lowered(data)-data/stepsPerData, data-shortfall, 1)
	now := time.Now()
	// The request lapses after pauseAfterRejection (3 s) unless another call renews it. While it is
	// active, Limiter.Flags reports the shortage to the leaders.
	next := evictionRequest{shortfall, target, now.Add(evictionTimeout), now.Add(pauseAfterRejection)}
	// If the shortfall has not decreased, keep the old deadline for giving up.
	if last := pending.request.Load(); last != nil && now.Before(last.expiresAt) && shortfall >= last.shortfall {
		next.shortfall = last.shortfall
		next.giveUpAt = last.giveUpAt
	}
	pending.request.Store(&next)
	l.Evictor.Wake()
	return pending.active()
}
