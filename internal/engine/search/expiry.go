package search

import (
	"cmp"
	"context"
	"errors"
	"sync"
)

// This file keeps a search from omitting a document or field whose expiry a write in flight may still
// undo (see partition.Partition.ExpiryInDoubt). An index only advances to a settled time, so it never
// reflects such an expiry. If anything that a round needs expires between that time and the round's own,
// the round ends with errInDoubt, and the next round settles its time as part of its barrier.

var errInDoubt = errors.New("a write in flight may extend a document that has just expired")

// settle waits until the barrier's times are settled. The partitions wait concurrently.
func (s *Service) settle(ctx context.Context, b *barrier) error {
	errs := make([]error, b.slots.Len())
	var waits sync.WaitGroup
	for number, now := range b.times {
		b.settled[number] = now
		waits.Go(func() { errs[number] = s.data.SettleExpiry(ctx, s.data.Partitions[number], now) })
	}
	waits.Wait()
	return cmp.Or(errs...)
}

// hasUnsettledDeadline reports whether a document in x may have expired after the barrier's settled time.
// The index must be locked.
func (x *localIndex) hasUnsettledDeadline(b *barrier) bool {
	for number, now := range b.times {
		if _, isDue := x.replicas[number].deadlines.due(now); isDue && b.settled[number] < now {
			return true
		}
	}
	return false
}

// checkExpiry sets r.inDoubt if reading a document of p has revealed an expiry that is not settled.
func (r *round) checkExpiry(p *replica, read readResult) {
	if read.lastExpiry > max(p.now, r.barrier.settled[p.Number]) {
		r.inDoubt = true
	}
}
