package sweeper

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
)

// This file implements on-demand sweeping at the memory limit. Before the node evicts live keys or
// rejects a write, it waits for reclaim to delete any keys that have already expired.
//
// The node tracks a lower bound on the expiry times of its keys (EarliestExpiry), which tells it
// whether a search is worthwhile: if the bound is in the future, no key has expired. NoteExpiry(t)
// lowers the bound to t. A full sweep resets the bound and recomputes it from the keys that it
// visits. A sweep that skips keys must therefore lower the bound again. Times are in Unix
// milliseconds, so NoteExpiry(1) records a time in the distant past, meaning that something may
// already have expired.

const (
	// maxReclaimTime limits how long writes wait for a single search for expired keys.
	maxReclaimTime = 500 * time.Millisecond
	// reclaimPause gives the sweeper's own writes time to commit.
	reclaimPause = time.Millisecond
)

// reclaim sweeps all partitions until the data size is below the memory limit, and reports whether
// it succeeded. It gives up after maxReclaimTime, or once all keys that had expired when it started
// have been removed.
func (s *Sweeper) reclaim() (ok bool) {
	usage := s.set.Limiter.Usage
	start := s.set.Now()
	deadline := time.Now().Add(maxReclaimTime)
	for s.sweepAll(deadline) {
		// No key that had expired at the start is left, so sweeping again would not help.
		if usage.EarliestExpiry() >= start {
			return !usage.Over()
		}
		// Expired keys remain. So that all replicas agree, a key may be deleted only when log time
		// (the latest timestamp in the partition's Raft log) passes its expiry time. Sweep has
		// proposed a no-op entry to advance log time, so wait for that entry to commit.
		time.Sleep(reclaimPause)
	}
	// Some keys were not visited, so assume that they may have expired.
	usage.NoteExpiry(start - 1)
	// Use the deadline to tell why the sweep stopped. Calling usage.Over would be misleading,
	// because writes may already have reused the freed memory.
	return time.Now().Before(deadline)
}

// sweepAll visits every key, which also recomputes the earliest expiry time. It returns false if it
// stopped early, either at the deadline or because the data size fell below the memory limit.
func (s *Sweeper) sweepAll(deadline time.Time) (complete bool) {
	usage := s.set.Limiter.Usage
	began := s.Clock.Wall()
	usage.ResetExpiry()
	unfinished := slices.Clone(s.set.Present())
	s.resetLaps()
	for len(unfinished) > 0 {
		if !usage.Over() || time.Now().After(deadline) {
			return false
		}
		p := unfinished[0]
		unfinished = unfinished[1:]
		// A stalled partition is applying a long-running log entry, and reading its table could
		// block.
		if p.Stalled() {
			usage.NoteExpiry(1) // the partition may contain expired keys
			continue
		}
		s.Sweep(p, began)
		s.sweepFields(p)
		// Sweep and sweepFields each examine a few entries, continuing from where they last
		// stopped. The partition returns to the queue until they have covered the table.
		if !s.states[p.Number].swept() {
			unfinished = append(unfinished, p)
		}
		if s.foundFields {
			s.foundFields = false
			usage.NoteExpiry(1) // the expired fields have not been removed yet
			time.Sleep(reclaimPause)
		}
		scheduler.Yield()
	}
	return true
}
