package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// earlyWait is a proposal that is answered when a batch of records is durable, before it is committed.
type earlyWait struct {
	batch uint64
	r     *replica
	index uint64
	Proposal
}

// batchResponses are messages that may be sent only when a batch of records is durable.
type batchResponses struct {
	batch uint64
	r     *replica
	msgs  []*raftpb.Message
}

// Persisted reports that all records up to this batch are durable.
func (h *Host) Persisted(batch uint64) {
	h.durable = max(h.durable, batch)
	n := 0
	for n < len(h.unsynced) && h.unsynced[n].batch <= batch {
		h.deliver(h.unsynced[n].r, h.unsynced[n].msgs)
		n++
	}
	h.unsynced = slices.Delete(h.unsynced, 0, n)
	h.answerEarly(batch)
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

// isCandidate reports whether the replica is a candidate in a term.
func (r *replica) isCandidate(term uint64) bool {
	s := r.rn.BasicStatus()
	return s.RaftState == raft.StateCandidate && s.GetTerm() == term
}

// respond delivers msgs when all records so far are durable, including those of the present Work.
func (h *Host) respond(r *replica, msgs []*raftpb.Message, fx *Effects) {
	if len(msgs) == 0 {
		return
	}
	batch := h.batch
	if len(fx.Records) > 0 {
		batch++ // the batch that this Work will return
	}
	if batch <= h.durable || mutant.On(mutant.EarlyAck) {
		// wrong on purpose: acknowledge before the records are durable
		h.deliver(r, msgs)
		return
	}
	h.unsynced = append(h.unsynced, batchResponses{batch, r, msgs})
}

// deliver passes a replica's messages to itself, and keeps those for others for the next Work.
func (h *Host) deliver(r *replica, msgs []*raftpb.Message) {
	for _, m := range msgs {
		switch {
		case m.GetTo() != r.c.Hard.Replica:
			if m.GetType() != raftpb.MsgVote || r.isCandidate(m.GetTerm()) {
				r.outgoing = append(r.outgoing, m)
			}
		case r.installing:
			r.afterInstall = append(r.afterInstall, m)
		default:
			_ = r.rn.Step(m)
		}
	}
	r.markDirty()
}

// StateRecords returns the hard state of every group. Append these records again before the beginning of
// the log is deleted.
func (h *Host) StateRecords() []wal.Record {
	recs := make([]wal.Record, 0, len(h.order))
	for _, r := range h.order {
		if !r.recorded {
			recs = r.firstRecords(recs) // its first Work returns them anyway, because there may be no space for these
			continue
		}
		// Use the hard state that was returned last. A newer one follows in its own record, and its commit
		// index may refer to entries that are not in the log yet. Applied entries are always in the log.
		hard := r.written
		hard.Commit = max(hard.Commit, r.applied)
		recs = append(recs, StateRecord(r.c.Group, hard))
	}
	return recs
}
