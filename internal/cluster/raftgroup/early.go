package raftgroup

import "slices"

// Optimisation: a proposal with Proposal.Early is answered when the leader alone has stored it. That saves the
// round trip to a follower, and gives up a guarantee: the write is lost if the leader fails before a follower
// has it.

// earlyWait is a proposal that is answered when a batch of records is durable, before it is committed.
type earlyWait struct {
	batch uint64
	r     *replica
	index uint64
	Proposal
}

// answerEarly answers the early proposals whose records are durable.
func (h *Host) answerEarly(batch uint64) {
	n := 0
	for n < len(h.early) && h.early[n].batch <= batch {
		e := &h.early[n]
		h.counters.Early++
		e.Early(e.Waiter, e.index)
		n++
	}
	h.early = slices.Delete(h.early, 0, n)
}
