package memory

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A search index grows after the write. So writes wait while the documents that are not indexed yet may need all
// the free memory. They are refused only when the indexes have really taken it, so an estimate that is too high
// only slows them down.

// worstIndexFactor is the size of an index relative to its documents, if all their words differ.
const worstIndexFactor = 32

const errIndexing = wal.BusyError(
	"documents that are not indexed yet may use up memory-limit; try again, or raise it")

// backlogs is the sum of all Backlogs of a node.
type backlogs struct {
	estimated atomic.Int64 // bytes
	// oldest is the first of outdated, or nil.
	oldest atomic.Pointer[Backlog]

	mu       sync.Mutex
	outdated []*Backlog // guarded by mu
}

// Backlog is the memory that one search index will need for the writes so far.
type Backlog struct {
	limiter    *Limiter
	estimate   int64 // guarded by backlogs.mu
	isOutdated atomic.Bool
	tableBytes atomic.Int64 // when the estimate became outdated
}

// NewBacklog returns an empty Backlog. Its owner must end with Set(0).
func (l *Limiter) NewBacklog() *Backlog { return &Backlog{limiter: l} }

// Outdate is called before a write that the estimate does not include. Until the next Set, all growth of the tables
// counts with worstIndexFactor. If Outdate returns true, the caller must arrange for that Set.
func (b *Backlog) Outdate() bool {
	if b.isOutdated.Load() {
		return false
	}
	all := &b.limiter.backlogs
	all.mu.Lock()
	defer all.mu.Unlock()
	if !b.isOutdated.Swap(true) {
		b.tableBytes.Store(b.limiter.Usage.TableBytes())
		all.outdated = append(all.outdated, b)
		all.oldest.Store(all.outdated[0])
	}
	return true
}

// Set replaces the estimate, in bytes.
func (b *Backlog) Set(estimate int64) {
	l := b.limiter
	waited := l.awaitsIndexes(0)
	all := &l.backlogs
	all.mu.Lock()
	all.estimated.Add(estimate - b.estimate)
	b.estimate = estimate
	b.isOutdated.Store(false)
	all.outdated = slices.DeleteFunc(all.outdated, func(other *Backlog) bool { return other == b })
	var oldest *Backlog
	if len(all.outdated) > 0 {
		oldest = all.outdated[0]
	}
	all.oldest.Store(oldest)
	all.mu.Unlock()
	if l.OnChange != nil && waited != l.awaitsIndexes(0) {
		l.OnChange()
	}
}

// awaitsIndexes reports whether writes that add data must wait for the search indexes. proposed is the size of the
// writes that are admitted, but not in the tables yet.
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
	// An index is on Go's heap, so a container also pays for its garbage.
	free := min(limit-l.Usage.Data(), l.Usage.Budget().Room()/3)
	return needed > max(free, 0)+Slack(limit)/2
}
