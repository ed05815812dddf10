package search

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file makes a search linearizable. Before a node searches its index, it passes a read barrier
// on each replica involved, which waits until the replica has applied every acknowledged write. It
// then waits for any cross-partition transaction that is still pending there.

// position identifies a committed log index in a partition.
type position struct {
	partition int
	index     uint64
}

// barrier records that a set of local replicas has applied every write that was acknowledged before
// a search started. It also carries the options that control how the search waits for the index.
type barrier struct {
	slots *ring.Table
	// times maps each covered partition to the time, in Unix milliseconds, that the search uses for
	// expiry.
	times map[int]int64
	// settled holds the part of each of those times up to which no write can undo an expiry; see expiry.go.
	settled map[int]int64
	// atFollower lists the replicas that are read as followers, until the statistics include them.
	atFollower []*partition.Partition
	// keysOnly is true if the search only lists keys. It then does not have to wait for documents
	// whose indexing was postponed because memory is short.
	keysOnly bool
	// awaitsBuild is true if the search should wait for an unfinished index instead of being
	// declined.
	awaitsBuild bool
	// mayOvertake is true if the search may use an outdated index together with a small index of
	// the changed documents, instead of waiting for a slow query (see overtake.go).
	mayOvertake bool
}

// covers reports whether the search reads the given partition on this node.
func (b *barrier) covers(number int) bool {
	_, isCovered := b.times[number]
	return isCovered
}

// readWaiter is a partition.ReadWaiter that is shared by several partitions. Its capacity must be
// the number of partitions.
type readWaiter chan error

func (w readWaiter) Done()            { w <- nil }
func (w readWaiter) Failed(err error) { w <- err }

// passBarrier passes a linearizable read barrier on the given local replicas, which may be
// followers, and then waits for their prepared transactions to finish. If useLease is true, a
// leader may rely on its lease instead. If settles is true, passBarrier also waits for the writes that
// may extend an expired document. The only possible error is errRetry.
func (s *Service) passBarrier(
	ctx context.Context, slots *ring.Table, replicas []position, useLease, settles bool,
) (*barrier, error) {
	level := wire.Linearizable
	if useLease {
		level = wire.Lease
	}
	done := make(readWaiter, len(replicas))
	grants := make([]partition.ReadGrant, len(replicas))
	for i, at := range replicas {
		var err error
		grants[i], err = s.data.Leadership.BeginRead(s.data.Partitions[at.partition], level, wire.AtFollower, done)
		if err != nil {
			return nil, errRetry
		}
	}
	for _, grant := range grants {
		// The results arrive in any order, but exactly one arrives for each grant that has to wait.
		if grant.Wait && !done.succeeds(ctx) {
			return nil, errRetry
		}
	}
	b := &barrier{slots: slots, times: make(map[int]int64, len(replicas)), settled: make(map[int]int64, len(replicas))}
	localTime := s.data.Node.Now()
	for i, at := range replicas {
		p := s.data.Partitions[at.partition]
		now := localTime
		// A follower uses the leader's time, so that both agree on which keys have expired.
		if grants[i].AtFollower {
			now = p.LeaderTime()
			b.atFollower = append(b.atFollower, p)
		}
		b.times[p.Number] = now
		// The settled time does not account for a prepared transaction, so it is read before the wait.
		b.settled[p.Number] = min(now, p.SettledTime())
		if p.Locks() != nil && p.Prepared().Wait(ctx) != nil {
			return nil, errRetry
		}
	}
	if settles && s.settle(ctx, b) != nil {
		return nil, errRetry
	}
	if s.data.Slots.Load() != slots {
		// A partition has split, and the barrier does not cover the new partition.
		return nil, errRetry
	}
	return b, nil
}

// succeeds waits for the next partition's result and reports whether its barrier succeeded.
func (w readWaiter) succeeds(ctx context.Context) bool {
	select {
	case err := <-w:
		return err == nil
	case <-ctx.Done():
		return false
	}
}
