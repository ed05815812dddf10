package memory

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Search indexes are updated asynchronously, so the memory that a write adds to an index shows up
// only some time after the write. This file estimates that future growth, and delays writes while
// the documents that are waiting to be indexed could use up the free memory. Writes are rejected
// only once the indexes have actually used it, so an overestimate merely slows them down.

// worstIndexFactor is the worst-case ratio of an index's size to the size of its documents. It is
// reached when every word is distinct.
const worstIndexFactor = 32

const errIndexing = wal.BusyError(
	"documents that are waiting to be indexed may use up memory-limit; try again, or raise memory-limit")

// backlogs aggregates the Backlogs of all search indexes on a node.
type backlogs struct {
	estimated atomic.Int64 // sum of all estimates, in bytes
	// oldest is the first element of outdated, or nil. It can be read without holding mu.
	oldest atomic.Pointer[Backlog]

	mu       sync.Mutex
	outdated []*Backlog // guarded by mu
}

// A Backlog estimates the memory that one search index will need in order to catch up with the
// writes so far.
type Backlog struct {
	limiter    *Limiter
	estimate   int64 // guarded by backlogs.mu
	isOutdated atomic.Bool
	tableBytes atomic.Int64 // size of the tables when the estimate became outdated
}

// NewBacklog returns an empty Backlog. The owner must call Set(0) when it is done with the Backlog.
func (l *Limiter) NewBacklog() *Backlog { return &Backlog{limiter: l} }

// Outdate marks the estimate as outdated. It must be called before any write that the estimate does
// not cover. Until the next call to Set, the limiter assumes the worst case and multiplies all
// growth of the tables by worstIndexFactor. If Outdate returns true, the caller must arrange for
// Set to be called.
func (b *Backlog) Outdate() bool {
	if b.isOutdated.Load() {
		return false
	}
	node := &b.limiter.backlogs
	node.mu.Lock()
	defer node.mu.Unlock()
	if !b.isOutdated.Swap(true) {
		b.tableBytes.Store(b.limiter.Usage.TableBytes())
		node.outdated = append(node.outdated, b)
		node.oldest.Store(node.outdated[0])
	}
	return true
}

// Set replaces the estimate with a current one, in bytes.
func (b *Backlog) Set(estimate int64) {
	l := b.limiter
	wasBlocking := l.awaitsIndexes(0)
	node := &l.backlogs
	node.mu.Lock()
	node.estimated.Add(estimate - b.estimate)
	b.estimate = estimate
	b.isOutdated.Store(false)
	node.outdated = slices.DeleteFunc(node.outdated, func(other *Backlog) bool { return other == b })
	var oldest *Backlog
	if len(node.outdated) > 0 {
		oldest = node.outdated[0]
	}
	node.oldest.Store(oldest)
	node.mu.Unlock()
	// Leaders delay writes for this node's indexes too, so tell the peers when that state changes.
	if l.OnChange != nil && wasBlocking != l.awaitsIndexes(0) {
		l.OnChange()
	}
}

// awaitsIndexes reports whether writes that add data must wait for the search indexes to catch up.
// proposed is the size of the writes that have been admitted but not yet applied.
//
// Writes wait if the expected growth of the indexes exceeds the free memory plus half of the slack,
// the 1/32 by which the data may overshoot the limit. For example, 1,000 MiB of data under a limit
// of 1,024 MiB leaves at most 24 + 16 = 40 MiB. If the key-value tables have grown by 2 MiB since
// an estimate became outdated, the indexes may need 32 times that, or 64 MiB, so writes wait until
// Set supplies a better estimate.
func (l *Limiter) awaitsIndexes(proposed int64) bool {
	needed := l.backlogs.estimated.Load()
	if oldest := l.backlogs.oldest.Load(); oldest != nil {
		grown := max(l.Usage.TableBytes()-oldest.tableBytes.Load(), 0)
		needed += worstIndexFactor * (grown + proposed)
	} else if proposed > 0 && l.Usage.IndexBytes() > 0 {
		needed += worstIndexFactor * proposed
	}
	limit := l.Usage.Limit()
	if needed == 0 || limit < MinLimit {
		return false
	}
	// Indexes live on the Go heap, where their garbage also counts against the process budget (the
	// memory of the container or machine), so only a third of the budget's free memory is available
	// to them.
	free := min(limit-l.Usage.Data(), l.Usage.Budget().Available()/3)
	// Allow half of the slack, so that a small backlog does not delay writes on a node that is at
	// its limit.
	return needed > max(free, 0)+Slack(limit)/2
}
