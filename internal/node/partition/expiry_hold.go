package partition

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A script or transaction that has seen a key alive must take effect before that key expires. Its
// commit takes time, however, and the key may expire in the middle of it:
//
//	100   the commit is submitted; it extends k, which expires at 103
//	104   GET k must not return nil, because
//	110   the commit is applied, and k is alive
//
// The commit therefore takes an ExpiryHold until 102. It delays nobody before that time. Afterward,
// other requests wait for the commit's outcome, and the log time stays at 102.
//
// A hold exists only in the leader's memory, and the log contains nothing but ordinary timestamps.
// That is enough after a leader change, because a new leader serves no read until the commit has
// been either applied or discarded. See "Expiry" in package optimistic for the job's side.

// A HoldLevel determines what waits for an ExpiryHold whose time has passed. Each level includes
// the lower ones.
type HoldLevel int

const (
	holdReleased HoldLevel = iota - 1
	// HoldsRemoval keeps the keys that expire after the hold's time in the table, so that their
	// versions can still be compared.
	HoldsRemoval
	// HoldsReads makes reads wait. It protects an entry that has its place in the log.
	HoldsReads
	// HoldsWrites makes writes wait, so that the owner's entry can be logged with the hold's time.
	HoldsWrites
)

// An ExpiryHold keeps the keys of some partitions from expiring after a given time. Its owner must
// release it as soon as its commit has an outcome. A nil ExpiryHold holds nothing.
type ExpiryHold struct {
	set   *Set
	until int64
	term  uint64 // Raft term in which the hold was taken
	lists []*holdList
}

// HoldExpiry takes a hold on partitions, which must not be empty. until is the last time, in Unix
// milliseconds, at which the owner may take effect. In a cluster, a level above HoldsRemoval requires
// exactly one partition, which this node leads.
//
// The hold is worthless if its time has already passed, so the caller must check Overdue afterward.
func (s *Set) HoldExpiry(partitions []*Partition, until int64, level HoldLevel) *ExpiryHold {
	h := &ExpiryHold{set: s, until: until, term: partitions[0].raft.Term()}
	for _, p := range partitions {
		h.lists = append(h.lists, &p.holds)
	}
	if partitions[0].IsStandalone() {
		h.lists = append(h.lists, &s.standaloneHolds)
	}
	for _, l := range h.lists {
		l.add(h, level)
	}
	return h
}

// Overdue returns by how many milliseconds the hold's time has passed. It is not positive before
// then.
func (h *ExpiryHold) Overdue() int64 {
	if h == nil {
		return 0
	}
	return h.set.Now() - h.until
}

// Lower reduces the hold's level. It has no effect on a hold that has been released.
func (h *ExpiryHold) Lower(level HoldLevel) {
	if h == nil {
		return
	}
	for _, l := range h.lists {
		l.lower(h, level)
	}
}

// Release ends the hold. Calls after the first have no effect.
func (h *ExpiryHold) Release() { h.Lower(holdReleased) }

// holdList contains the holds on one partition. It is safe for concurrent use.
type holdList struct {
	// earliest is the earliest time among the holds of at least each level, or 0 if there are none.
	earliest [HoldsWrites + 1]atomic.Int64

	mu    sync.Mutex // no other lock is acquired while it is held
	holds []listedHold
}

type listedHold struct {
	*ExpiryHold
	level HoldLevel
}

func (l *holdList) add(h *ExpiryHold, level HoldLevel) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holds = append(l.holds, listedHold{h, level})
	l.publish()
}

func (l *holdList) lower(h *ExpiryHold, level HoldLevel) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch i := slices.IndexFunc(l.holds, func(other listedHold) bool { return other.ExpiryHold == h }); {
	case i < 0:
		return
	case level == holdReleased:
		l.holds = slices.Delete(l.holds, i, i+1)
	default:
		l.holds[i].level = level
	}
	l.publish()
}

// publish recomputes l.earliest. l.mu must be held.
func (l *holdList) publish() {
	for level := HoldsRemoval; level <= HoldsWrites; level++ {
		var earliest int64
		for _, h := range l.holds {
			if h.level >= level && (earliest == 0 || h.until < earliest) {
				earliest = h.until
			}
		}
		l.earliest[level].Store(earliest)
	}
}

// limit returns the earlier of now and the times of the holds of at least the given level.
func (l *holdList) limit(level HoldLevel, now int64) int64 {
	if until := l.earliest[level].Load(); until != 0 {
		return min(now, until)
	}
	return now
}

// delays reports whether the time of a hold of at least the given level has passed. If there is no
// such hold, it costs one atomic load.
func (l *holdList) delays(level HoldLevel, s *Set) bool {
	until := l.earliest[level].Load()
	return until != 0 && s.Now() > until
}

// DelaysReads reports whether a read of p must wait for an ExpiryHold. The reader must have chosen
// its time before the call.
func (p *Partition) DelaysReads() bool { return p.holds.delays(HoldsReads, p.set) }

// DelaysReads is like Partition.DelaysReads, for all partitions of a standalone node. It returns
// false in a cluster.
func (s *Set) DelaysReads() bool { return s.standaloneHolds.delays(HoldsReads, s) }

// AwaitHolds waits until p may be read as of now, in Unix milliseconds.
func (p *Partition) AwaitHolds(ctx context.Context, now int64) error {
	for p.holds.limit(HoldsReads, now) < now {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// timeForFollowers implements raftgroup.SharedReadState.Now. A follower cannot wait for a hold, so it
// has to forward its read.
func (p *Partition) timeForFollowers() int64 {
	now := p.set.Now()
	if p.holds.limit(HoldsReads, now) < now {
		return 0
	}
	return now
}

// errExpiryHeld is returned for a write that has to wait for an ExpiryHold.
const errExpiryHeld = wal.BusyError("a script or transaction is about to commit; try again in a moment")

// admitDuringHolds returns an error if part has to wait for an ExpiryHold. The node's internal entries
// never wait, because the hold's owner may depend on them. Like the owner's entry, they receive the
// hold's time as their timestamp.
func (p *Partition) admitDuringHolds(part *Part) error {
	until := p.holds.earliest[HoldsWrites].Load()
	own := part.Hold
	switch {
	// Another leader, or the owner of a WriteLock, may have seen the keys expire in the meantime.
	case own != nil && (own.term != p.raft.Term() || p.writeTime(own.until) > own.until):
		return ErrCheckFailed
	case until == 0, part.Internal, own != nil && own.until <= until, p.set.Now() <= until:
		return nil
	}
	return errExpiryHeld
}

// AwaitTime waits until the node's clock has reached at, in Unix milliseconds. It gives up after
// limit, because the clock may be slow or may jump.
func (s *Set) AwaitTime(ctx context.Context, at int64, limit time.Duration) {
	giveUp := time.Now().Add(limit)
	for {
		remaining := min(time.Duration(at-s.Now())*time.Millisecond, time.Until(giveUp))
		if remaining <= 0 || !timeutil.Sleep(ctx, remaining) {
			return
		}
	}
}

// SetReservedKeys sets the function that reports whether a script or transaction has reserved a key.
// Eviction and the removal of expired hash fields avoid such a key, because they would make the
// reservation's owner start over.
func (s *Set) SetReservedKeys(isReserved func(key []byte) bool) { s.isReserved.Store(&isReserved) }

// IsReserved calls the function that was passed to SetReservedKeys.
func (s *Set) IsReserved(key []byte) bool {
	isReserved := s.isReserved.Load()
	return isReserved != nil && (*isReserved)(key)
}
