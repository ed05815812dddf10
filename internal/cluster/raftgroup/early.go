package raftgroup

import "slices"

// This file implements an optimization that acknowledges a proposal as soon as the leader has
// stored it, if the proposal sets Proposal.Early. This saves the round trip to a follower at the
// expense of durability: the write is lost if the leader fails before any follower has received it.
//
// Normally a proposal is acknowledged only after a majority has stored it and the leader has
// applied it. For an early proposal, replica.assignIndex instead appends an earlyWait to
// Host.early. Log records are written in numbered batches, and when a batch is durable,
// Host.Persisted calls ackEarly with its number. The entry is still replicated and applied as
// usual.

// earlyWait is a proposal that will be acknowledged, without waiting for the commit, once the given
// batch of log records is durable.
type earlyWait struct {
	batch uint64
	r     *replica
	index uint64
	Proposal
}

// ackEarly acknowledges the early proposals whose records are in the given batch or an earlier one,
// by calling their Proposal.Early callbacks. h.early is ordered by batch, so these proposals form a
// prefix of it.
func (h *Host) ackEarly(batch uint64) {
	n := 0
	for n < len(h.early) && h.early[n].batch <= batch {
		e := &h.early[n]
		h.counters.Early++
		e.Early(e.Waiter, e.index)
		n++
	}
	h.early = slices.Delete(h.early, 0, n)
}
