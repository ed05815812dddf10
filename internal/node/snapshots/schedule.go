package snapshots

import (
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file decides when the Scheduler starts a round, which writes snapshots and then truncates
// the log. A round is due when the log has grown enough, when the disk is full, or when the change
// log (the history that is kept for undo and restore) needs new snapshots. After an unsuccessful
// round, the Scheduler backs off.

const (
	// checkEvery is the interval at which the Scheduler checks the size of the log.
	checkEvery = time.Second
	// retryAfter is the delay after a failed round. It is long because the disk may be full.
	retryAfter = 30 * time.Second
	// noSpaceRetryAfter is the delay after a series of rounds that did not free enough space for
	// the log.
	noSpaceRetryAfter = 5 * time.Second
	// retryFreeBytes is how much additional disk space must become free to cut short the delay
	// after a round failed on a full disk.
	retryFreeBytes = 1 << 20
)

// roundBackoff implements the backoff after rounds that failed or did not free enough disk space.
type roundBackoff struct {
	keep      int                    // number of snapshots retained per group
	freeBytes func() (uint64, error) // returns the free disk space

	untilMs      int64
	futileRounds int // consecutive rounds after which the log was still out of space
	// freeAtFailure is the free disk space at the time the last round failed on a full disk. After
	// any other outcome, it is math.MaxUint64.
	freeAtFailure uint64
}

// expired reports whether the backoff has ended, so that a round may start. After a failure on a
// full disk, it ends early if enough space has been freed.
func (p *roundBackoff) expired(nowMs int64) bool {
	if nowMs >= p.untilMs {
		return true
	}
	free, err := p.freeBytes()
	return err == nil && free > p.freeAtFailure && free-p.freeAtFailure >= retryFreeBytes
}

// roundEnded records the result of a round, and reports whether the next round should start
// immediately. When the disk is full, freeing log space may take as many rounds as there are
// retained snapshots, because the log is truncated only up to the oldest of them.
func (p *roundBackoff) roundEnded(nowMs int64, err error, logFull bool) (again bool) {
	p.futileRounds++
	p.freeAtFailure = math.MaxUint64
	if syserr.Is(err, syserr.NoSpace) {
		p.freeAtFailure, _ = p.freeBytes()
	}
	switch {
	case errors.Is(err, snapshot.ErrNoMemory): // closing the view has already freed the memory
		p.untilMs = nowMs + checkEvery.Milliseconds()
	case err != nil:
		p.untilMs = nowMs + retryAfter.Milliseconds()
	case logFull && p.futileRounds >= p.keep:
		p.untilMs = nowMs + noSpaceRetryAfter.Milliseconds()
	case logFull:
		return true
	}
	p.futileRounds = 0
	return false
}

// LogHasGrown reports whether the log's growth since the last round exceeds both
// SchedulerOptions.LogBytes and the size of the data. The second condition ensures that snapshots
// do not write much more to disk than the log does.
func (s *Scheduler) LogHasGrown() bool {
	return s.LogBytes > 0 && s.store.growth.bytes(s.store.recordBytes()) > max(s.LogBytes, s.store.Memory.Data())
}

// logFull reports whether the log cannot grow because the disk is full.
func (s *Scheduler) logFull() bool {
	_, _, limited := s.store.log.FreeBytes()
	return limited
}

// due reports whether an automatic round should start.
func (s *Scheduler) due() bool {
	now := s.store.Clock()
	if (s.LogHasGrown() || s.logFull()) && s.backoff.expired(now.UnixMilli()) {
		return true
	}
	if now.UnixMilli() < s.backoff.untilMs {
		return false
	}
	return s.filesMissing.Load() || (s.store.recorder != nil && s.changeLogNeedsSnapshots(now))
}

// gapRoundInterval is the minimum interval between rounds that are triggered by a gap in the change
// log. Because a slow disk is one cause of gaps, these rounds are also limited to a tenth of the
// elapsed time.
const gapRoundInterval = 10 * time.Second

// changeLogNeedsSnapshots reports whether the change log needs new base snapshots, from which a
// restore can start. It needs them after a gap, because a restore cannot cross a gap. It also needs
// them periodically, because it can delete old records only up to a base snapshot.
func (s *Scheduler) changeLogNeedsSnapshots(now time.Time) bool {
	r := s.store.recorder
	all := s.store.Partitions.Partitions()
	changed := false
	hasGap := false
	for number, span := range changelog.NewestSpans(r.Spans()) {
		// Check the partition number, because the span may come from a stray file.
		if number < len(all) && all[number].Mode() != partition.ModeAbsent {
			changed = changed || span.Last > s.store.Newest(partition.GroupID(number))
			hasGap = hasGap || (span.Since == changelog.NoBaseSnapshot && span.Last > 0)
		}
	}
	if !changed || s.unchangedAt.IsZero() {
		s.unchangedAt = now
	}
	log := s.store.log.Stats()
	step := stepBytes(r.Capacity()+log.DiskBytes, s.store.sizes.newest.Load())
	// A periodic round is due when unsaved changes are half as old as the retention period, or when
	// the log has grown by one step.
	if now.Sub(s.unchangedAt) >= s.History/2 || s.store.growth.bytes(int64(log.RecordBytes)) > step {
		return true
	}
	if !hasGap || r.Capacity() == 0 || now.Sub(s.filledGapAt) < max(gapRoundInterval, 10*s.lastRoundDuration) {
		return false
	}
	s.filledGapAt = now
	return true
}

// stepBytes returns the step, which is the amount of log growth after which the change log needs
// another round. space is the disk space shared by the log and the change log, and roundSize is the
// number of bytes that a round writes. On a large disk, LogHasGrown triggers a round sooner.
//
// For example, if a round writes 1 GB, the step is 2 GB with 32 GB of space (space/16), 1 GB with
// 10 GB of space (one round), and 0.5 GB with 4 GB of space (a sixth of what remains after the next
// round).
func stepBytes(space, roundSize int64) int64 {
	// A step smaller than a round would fill the change log with snapshots, so prefer a step of
	// that size. However, the log and the change log must each fit three steps, in addition to the
	// next round.
	preferred := min(roundSize, (space-roundSize)/6)
	// The last term limits how often snapshots are written on a disk that is too small.
	return max(space/16, preferred, roundSize/8)
}
