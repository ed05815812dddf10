package partition

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// refusalStreak is a series of refused writes without a similar write that was accepted. A bulk load meets
// backpressure all the time, but it makes progress, so its streaks stay short.
type refusalStreak struct {
	err    error // of the first write
	grows  bool  // that write adds data, so an accepted deletion does not end the streak
	began  time.Time
	length atomic.Int64 // from began to the last refusal, as a time.Duration
}

const (
	// minStreak is the length from which on a streak is reported.
	minStreak = 500 * time.Millisecond
	// maxStreakGap ends a streak when no client tries any more.
	maxStreakGap = 2 * time.Second
	// maxMemoryWait is how long writes wait for memory without any progress. It is below the default timeout of a
	// request, so that the client learns the reason.
	maxMemoryWait = 2 * time.Second
)

func (s *refusalStreak) isCurrent() bool {
	return s != nil && time.Since(s.began)-time.Duration(s.length.Load()) < maxStreakGap
}

// limitMemoryWait replaces memory.ErrBudgetShort with memory.ErrLimit if no write has obtained memory for
// maxMemoryWait. The caller holds the lock that orders the writes of p.
func (p *Partition) limitMemoryWait(err error) error {
	s := p.streak.Load()
	if err != memory.ErrBudgetShort || !s.isCurrent() || time.Since(s.began) < maxMemoryWait {
		return err
	}
	s.length.Store(int64(time.Since(s.began))) // so the next write does not have to wait again
	p.set.Limiter.Refused.Add(1)
	return memory.ErrLimit
}

// noteOutcome records whether a write was accepted. The caller holds the lock that orders the writes of p.
func (p *Partition) noteOutcome(writes []byte, err error) {
	if err != nil || p.streak.Load() != nil {
		p.updateStreak(writes, err)
	}
}

func (p *Partition) updateStreak(writes []byte, err error) {
	streak := p.streak.Load()
	isRefusal := errors.Is(err, wal.ErrBusy) || errors.Is(err, wal.ErrNoSpace) || errors.Is(err, ErrClockBehind)
	switch {
	case writes == nil:
	case isRefusal && streak.isCurrent():
		streak.length.Store(int64(time.Since(streak.began)))
	case isRefusal:
		grows := err == memory.ErrBudgetShort || p.set.Commands.Grows(writes)
		p.streak.Store(&refusalStreak{err: err, grows: grows, began: time.Now()})
	case err == nil && (!streak.isCurrent() || !streak.grows || p.set.Commands.Grows(writes)):
		p.streak.Store(nil)
	}
}

// Backpressure returns the error with which p keeps refusing writes, or nil. It takes no lock.
func (p *Partition) Backpressure() error {
	if s := p.streak.Load(); s.isCurrent() && time.Duration(s.length.Load()) >= minStreak {
		return s.err
	}
	return nil
}

// LacksVoters reports whether this node leads p, and refuses writes because of min-replicas.
func (p *Partition) LacksVoters() bool { return p.raft.Leads() && !p.set.hasEnoughVoters(p) }
