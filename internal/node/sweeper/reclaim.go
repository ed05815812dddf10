package sweeper

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
)

const (
	// maxReclaimTime limits how long writes wait for one search for expired keys.
	maxReclaimTime = 500 * time.Millisecond
	// reclaimPause gives the sweeper's own writes time to be committed.
	reclaimPause = time.Millisecond
)

// reclaim sweeps all partitions until the data is below the memory limit, and reports whether it got there.
// It gives up when everything is gone that had expired at its start, or after maxReclaimTime.
func (s *Sweeper) reclaim() (enough bool) {
	usage := s.set.Limiter.Usage
	start := s.set.Now()
	deadline := time.Now().Add(maxReclaimTime)
	for s.sweepAll(deadline) {
		if usage.EarliestExpiry() >= start {
			return !usage.Over()
		}
		time.Sleep(reclaimPause) // the remaining keys wait for the log's time
	}
	usage.NoteExpiry(start - 1) // some keys were not visited
	// Writes may already have used the memory again, so Over would not tell why the sweep has stopped.
	return time.Now().Before(deadline)
}

// sweepAll visits every key once, and so finds the earliest expiry time. It returns false if it has stopped early,
// at the deadline or because the data is below the memory limit.
func (s *Sweeper) sweepAll(deadline time.Time) (complete bool) {
	usage := s.set.Limiter.Usage
	began := s.Clock.Wall()
	usage.ResetExpiry()
	unfinished := slices.Clone(s.set.Present())
	for i := range s.states {
		s.states[i].keyLaps = 0
		s.states[i].fieldLaps = 0
	}
	for len(unfinished) > 0 {
		if !usage.Over() || time.Now().After(deadline) {
			return false
		}
		p := unfinished[0]
		unfinished = unfinished[1:]
		if p.Stalled() {
			usage.NoteExpiry(1) // unknown
			continue
		}
		s.Sweep(p, began)
		s.sweepFields(p)
		// The first lap has started in the middle of the table.
		if state := &s.states[p.Number]; min(state.keyLaps, state.fieldLaps) < 2 {
			unfinished = append(unfinished, p)
		}
		if s.foundFields {
			s.foundFields = false
			usage.NoteExpiry(1) // they are not removed yet
			time.Sleep(reclaimPause)
		}
		scheduler.Yield()
	}
	return true
}
