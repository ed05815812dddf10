package partition

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A rejectionStreak is a run of rejected writes during which no comparable write was accepted. It
// distinguishes a partition that is stuck from one that is merely busy. A bulk load runs into
// backpressure all the time, but it also makes progress, so its streaks stay short.
type rejectionStreak struct {
	err error // the error for the first write
	// grows reports whether the first write adds data. If so, an accepted deletion does not end the
	// streak.
	grows  bool
	began  time.Time
	length atomic.Int64 // time.Duration from began to the last rejection
}

const (
	// minStreak is the duration after which Backpressure reports a streak.
	minStreak = 500 * time.Millisecond
	// maxStreakGap is the time without a rejection after which a streak is over, because clients
	// have stopped trying.
	maxStreakGap = 2 * time.Second
	// maxMemoryWait is how long writes wait for memory if none of them succeeds. It is shorter than
	// the default request timeout, so that the client receives the actual reason.
	maxMemoryWait = 2 * time.Second
)

// isCurrent reports whether the last rejection was less than maxStreakGap ago. s may be nil.
func (s *rejectionStreak) isCurrent() bool {
	return s != nil && time.Since(s.began)-time.Duration(s.length.Load()) < maxStreakGap
}

// limitMemoryWait replaces memory.ErrBudgetShort with memory.ErrLimit if no write has obtained
// memory for maxMemoryWait. The caller must hold the lock that orders p's writes.
func (p *Partition) limitMemoryWait(err error) error {
	s := p.streak.Load()
	if err != memory.ErrBudgetShort || !s.isCurrent() || time.Since(s.began) < maxMemoryWait {
		return err
	}
	// Extend the streak, so that the next write does not have to wait again.
	s.length.Store(int64(time.Since(s.began)))
	return memory.ErrLimit
}

// recordOutcome records whether a write was accepted. The caller must hold the lock that orders p's
// writes.
func (p *Partition) recordOutcome(writes []byte, err error) {
	if err != nil || p.streak.Load() != nil {
		p.updateStreak(writes, err)
	}
}

// updateStreak starts or extends the streak for a rejected write, and ends it for a comparable
// write that was accepted.
func (p *Partition) updateStreak(writes []byte, err error) {
	streak := p.streak.Load()
	isRejection := errors.Is(err, wal.ErrBusy) || errors.Is(err, wal.ErrNoSpace) || errors.Is(err, ErrClockBehind)
	switch {
	// An entry without writes neither starts nor ends a streak.
	case writes == nil:
	case isRejection && streak.isCurrent():
		streak.length.Store(int64(time.Since(streak.began)))
	case isRejection:
		grows := err == memory.ErrBudgetShort || p.set.Commands.Grows(writes)
		p.streak.Store(&rejectionStreak{err: err, grows: grows, began: time.Now()})
	// An accepted write ends the streak, unless writes that add data are being rejected and this
	// one adds none.
	case err == nil && (!streak.isCurrent() || !streak.grows || p.set.Commands.Grows(writes)):
		p.streak.Store(nil)
	}
}

// Backpressure returns the error with which p has been persistently rejecting writes, or nil if
// there is none. It does not lock.
func (p *Partition) Backpressure() error {
	if s := p.streak.Load(); s.isCurrent() && time.Duration(s.length.Load()) >= minStreak {
		return s.err
	}
	return nil
}

// HasTooFewVoters reports whether this node leads p and is rejecting writes because of the
// min-replicas setting.
func (p *Partition) HasTooFewVoters() bool { return p.raft.Leads() && !p.set.hasEnoughVoters(p) }
