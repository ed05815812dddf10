package checker

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// ApplyLag measures which writes a restore to a time must have. A transaction is acknowledged before its partitions
// have applied it, and during an election that takes seconds. So no fixed margin is both safe and tight.
// The zero value is ready, and safe for concurrent use.
type ApplyLag struct {
	mu    sync.Mutex
	marks []appliedMark // guarded by mu
}

// appliedMark records that the writes that were acknowledged before one time were applied everywhere by another.
type appliedMark struct{ before, by time.Duration }

// Observe waits until all partitions have applied the acknowledged writes, or ctx ends. It writes nothing.
func (s *ApplyLag) Observe(ctx context.Context, db *client.Client, now func() time.Duration) {
	before := now()
	source := changelog.OpenHistory(db, changelog.HistoryOptions{})
	if _, err := source.Ends(ctx); err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.marks = append(s.marks, appliedMark{before, now()})
}

// By returns a time: the writes that were acknowledged before it were applied by t.
func (s *ApplyLag) By(t time.Duration) (before time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = min(t, 0) // the workload begins at 0
	for _, m := range s.marks {
		if m.by <= t {
			before = max(before, m.before)
		}
	}
	return before
}
