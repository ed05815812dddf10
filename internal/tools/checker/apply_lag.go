package checker

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// ApplyLag determines which writes a point-in-time restore must contain, by measuring how long
// acknowledged writes take to be applied. A transaction is acknowledged before its partitions have
// applied it, and during an election the delay can be several seconds, so no fixed margin would be
// both safe and tight.
//
// The zero value is ready to use. An ApplyLag is safe for concurrent use.
type ApplyLag struct {
	mu    sync.Mutex
	marks []appliedMark // guarded by mu
}

// An appliedMark records that every write acknowledged before ackedBefore had been applied on all
// partitions by appliedBy.
type appliedMark struct{ ackedBefore, appliedBy time.Duration }

// Observe takes one measurement by waiting until all partitions have applied the writes
// acknowledged so far. It records nothing if ctx is canceled first, and it never writes to the
// cluster.
func (s *ApplyLag) Observe(ctx context.Context, db *client.Client, now func() time.Duration) {
	before := now()
	source := changelog.OpenHistory(db, changelog.HistoryOptions{})
	// Ends returns the end of each partition's change log, a position that follows every write
	// acknowledged before the call. Only the time at which it returns matters here.
	if _, err := source.Ends(ctx); err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.marks = append(s.marks, appliedMark{before, now()})
}

// By returns the latest time such that every write acknowledged before it is known to have been
// applied by time t. For example, after an Observe call that ran from 3 s to 5 s, By(6 s) returns 3
// s.
func (s *ApplyLag) By(t time.Duration) (before time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = min(t, 0) // the workload starts at time 0
	for _, m := range s.marks {
		if m.appliedBy <= t {
			before = max(before, m.ackedBefore)
		}
	}
	return before
}
