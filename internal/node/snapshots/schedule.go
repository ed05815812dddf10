package snapshots

import (
	"errors"
	"math"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

const (
	// checkEvery is the interval at which the Scheduler checks the size of the log.
	checkEvery = time.Second
	// retryAfter is the pause after a failed round, because the disk may be full.
	retryAfter = 30 * time.Second
	// noSpaceRetryAfter is the pause after rounds that did not free enough space for the log.
	noSpaceRetryAfter = 5 * time.Second
	// retryFreeBytes ends the pause after a full disk early, if so much more space is free than at the failure.
	retryFreeBytes = 1 << 20
)

// roundPause delays the next round of snapshots after rounds that have failed or have not helped.
type roundPause struct {
	keep      int                    // number of snapshots that each group keeps
	freeBytes func() (uint64, error) // of the disk

	untilMs       int64
	futileRounds  int    // number of rounds that did not help a log without space
	freeAtFailure uint64 // free bytes when the last round failed on a full disk; math.MaxUint64 after other rounds
}

// over reports whether a round may start.
func (p *roundPause) over(nowMs int64) bool {
	if nowMs >= p.untilMs {
		return true
	}
	free, err := p.freeBytes()
	return err == nil && free > p.freeAtFailure && free-p.freeAtFailure >= retryFreeBytes
}

// roundEnded records the result of a round. again means that the next round should start immediately. A log on a full
// disk may need as many rounds as there are kept snapshots, because it is truncated only up to the oldest of them.
func (p *roundPause) roundEnded(nowMs int64, err error, logFull bool) (again bool) {
	p.futileRounds++
	p.freeAtFailure = math.MaxUint64
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		p.freeAtFailure, _ = p.freeBytes()
	}
	switch {
	case errors.Is(err, snapshot.ErrNoMemory): // closing the view has freed the memory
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

// LogHasGrown reports whether the log has grown since the last round by more than SchedulerOptions.LogBytes, and
// by more than the size of the data. So snapshots write at most about as much as the log does.
func (s *Scheduler) LogHasGrown() bool {
	return s.LogBytes > 0 && s.store.growth.bytes(s.store.recordBytes()) > max(s.LogBytes, s.store.Memory.Data())
}

// logFull reports whether the log cannot grow because the disk is full.
func (s *Scheduler) logFull() bool {
	_, _, limited := s.store.log.FreeBytes()
	return limited
}

// due reports whether a round should start without a request.
func (s *Scheduler) due() bool {
	now := s.store.Clock()
	if (s.LogHasGrown() || s.logFull()) && s.pause.over(now.UnixMilli()) {
		return true
	}
	return s.store.recorder != nil && now.UnixMilli() >= s.pause.untilMs && s.changeLogNeedsSnapshots(now)
}

// gapRoundEvery is the least time between two rounds that follow a gap in the change log. A slow disk causes gaps,
// so such rounds also take at most a tenth of the time.
const gapRoundEvery = 10 * time.Second

// changeLogNeedsSnapshots reports whether the change log needs new base snapshots. It needs them after a gap,
// because a restore cannot cross one. It also needs them regularly, because it can delete old records only up to a
// base snapshot.
func (s *Scheduler) changeLogNeedsSnapshots(now time.Time) bool {
	r := s.store.recorder
	all := s.store.Partitions.Partitions()
	changed := false
	hasGap := false
	for number, span := range changelog.NewestSpans(r.Spans()) {
		if number < len(all) && all[number].Mode() != partition.ModeAbsent { // a stray file may have any number
			changed = changed || span.Last > s.store.Newest(partition.GroupID(number))
			hasGap = hasGap || (span.Since == changelog.NoBaseSnapshot && span.Last > 0)
		}
	}
	if !changed || s.unchangedAt.IsZero() {
		s.unchangedAt = now
	}
	log := s.store.log.Stats()
	step := stepBytes(r.Capacity()+log.DiskBytes, s.store.sizes.newest.Load())
	if now.Sub(s.unchangedAt) >= s.History/2 || s.store.growth.bytes(int64(log.RecordBytes)) > step {
		return true
	}
	if !hasGap || r.Capacity() == 0 || now.Sub(s.filledGapAt) < max(gapRoundEvery, 10*s.roundTook) {
		return false
	}
	s.filledGapAt = now
	return true
}

// stepBytes returns after how many bytes of log a round is due, given the space that the log and the change log share
// and the bytes that a round writes. On a large disk, LogHasGrown starts a round earlier.
func stepBytes(space, round int64) int64 {
	// Steps that are shorter than a round would fill the change log with snapshots. But the log and the change log
	// each need space for three steps, beside the next round.
	fitting := min(round, (space-round)/6)
	// The last term limits the writes of snapshots on a disk that is too small.
	return max(space/16, fitting, round/8)
}
