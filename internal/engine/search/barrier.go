package search

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// position is a committed log index of a partition.
type position struct {
	partition int
	index     uint64
}

// barrier shows that some replicas of this node have every write that was acknowledged before a search started.
type barrier struct {
	slots *ring.Table
	times map[int]int64 // by partition: the time by which the search judges expiry, in unix ms
	// keysOnly is set if the search only lists the keys, so it does not wait for documents that are postponed.
	keysOnly bool
	// awaitsBuild is set if the search waits for an unfinished index.
	awaitsBuild bool
	// mayOvertake is set if the search can use an outdated index together with a delta.
	mayOvertake bool
}

// covers reports whether the search reads a partition on this node.
func (b *barrier) covers(number int) bool {
	_, isCovered := b.times[number]
	return isCovered
}

// readWaiter is a partition.ReadWaiter for several partitions. Its capacity is their number.
type readWaiter chan error

func (w readWaiter) Done()            { w <- nil }
func (w readWaiter) Failed(err error) { w <- err }

// passBarrier waits for a linearizable read of some local replicas, which may be followers, and then for the
// transactions that they have prepared. With useLease, a leader may rely on its lease. The error is errRetry.
func (s *Service) passBarrier(ctx context.Context, slots *ring.Table, of []position, useLease bool) (*barrier, error) {
	level := wire.Linearizable
	if useLease {
		level = wire.Lease
	}
	done := make(readWaiter, len(of))
	grants := make([]partition.ReadGrant, len(of))
	for i, at := range of {
		var err error
		grants[i], err = s.data.Leadership.BeginRead(s.data.Partitions[at.partition], level, wire.AtFollower, done)
		if err != nil {
			return nil, errRetry
		}
	}
	for _, grant := range grants {
		if grant.Wait && !done.succeeds(ctx) {
			return nil, errRetry
		}
	}
	b := &barrier{slots: slots, times: make(map[int]int64, len(of))}
	now := s.data.Node.Now()
	for i, at := range of {
		p := s.data.Partitions[at.partition]
		if p.Locks() != nil && p.Pending().Wait(ctx) != nil {
			return nil, errRetry
		}
		b.times[p.Number] = now
		if grants[i].AtFollower {
			b.times[p.Number] = p.LeaderTime()
		}
	}
	if s.data.Slots.Load() != slots {
		return nil, errRetry // the barrier does not cover the new partition of a split
	}
	return b, nil
}

// succeeds waits for the result of one partition.
func (w readWaiter) succeeds(ctx context.Context) bool {
	select {
	case err := <-w:
		return err == nil
	case <-ctx.Done():
		return false
	}
}
