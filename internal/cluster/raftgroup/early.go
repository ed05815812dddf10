package raftgroup

import "slices"

// This file implements an optimization that acknowledges a proposal as soon as the leader has
// stored it, if the proposal sets Proposal.Early. This saves the round trip to a follower at the
// expense of durability: the write is lost if the leader fails before any follower has received it.

// earlyWait is a proposal that will be acknowledged, without waiting for the commit, once the given
// batch of log records is durable.
type earlyWait struct {
	batch uint64
	r     *replica
	index uint64
	Proposal
}

// ackEarly acknowledges the early proposals whose records are in the given batch or an earlier one.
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
