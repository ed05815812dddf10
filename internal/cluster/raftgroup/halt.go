package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// Raft guarantees that a leader has every committed entry, but only if no voter forgets anything. After a node
// was started from an old copy of its disk, a leader may lack entries that a follower has committed. That follower
// may have the only copy of acknowledged writes. Raft does not check committed entries again, so it would append
// the leader's entries to the follower's own history, or replace that history with a snapshot.
//
// So a follower first compares the leader's log with its committed entries, and halts if they differ: it sends
// and receives nothing more, and keeps its state. For the rest of the group, it is a replica that is down.
//
// Terms show most differences. But a voter that has forgotten a term can elect a second leader in it. So a leader
// also sends a summary of its History, until a follower has accepted an append in this term.

// History tells two logs apart although their entries have the same terms. Only the host's goroutine calls it.
type History interface {
	// Refresh is called after entries were applied. The other methods must not wait for a later Batch.
	Refresh()
	// Summary describes the applied entries.
	Summary() []byte
	// Contradicts reports whether the Summary of another replica proves a difference in the entries up to applied.
	Contradicts(summary []byte, applied uint64) bool
}

// Halt halts the replica of a group, for example because it was halted before a restart.
func (h *Host) Halt(group uint32) {
	if r := h.replicas[group]; r != nil {
		r.halted = true
	}
}

// CheckSnapshot halts the replica of a group if its committed entries contradict a snapshot. leaderTerm is the
// term of the sender, and the other arguments describe the snapshot. Call it before the file is put in place.
func (h *Host) CheckSnapshot(group uint32, leaderTerm, index, term uint64, summary []byte) {
	if r := h.replicas[group]; r != nil && leaderTerm >= r.term {
		r.halted = r.halted || r.contradicts(index, term) || r.hasOtherHistory(summary)
	}
}

// checkAppend halts the replica if its committed entries contradict an append. A leader of an earlier term may
// rightly lack them.
func (r *replica) checkAppend(m *raftpb.Message) {
	if m.GetTerm() < r.term {
		return
	}
	differs := r.contradicts(m.GetIndex(), m.GetLogTerm())
	for _, e := range m.GetEntries() {
		if e.GetIndex() > r.commit {
			break
		}
		differs = differs || r.contradicts(e.GetIndex(), e.GetTerm())
	}
	if differs || r.hasOtherHistory(m.Context) {
		r.halted = true
	}
}

// contradicts reports whether a log with an entry of this index and term cannot have this replica's committed
// entries. It uses the nearest committed entry that is in memory, because terms never decrease along a log.
func (r *replica) contradicts(index, term uint64) bool {
	nearest := min(max(index, r.log.offset), r.commit)
	own, err := r.log.Term(nearest)
	tooNew := index <= nearest && term > own
	tooOld := index >= nearest && term < own
	return err == nil && (tooNew || tooOld)
}

// hasOutdatedSummary reports whether the summary of an append is too old to cover this replica's committed entries.
// A new leader's first append is like that if it has waited in a queue. Raft would acknowledge those entries
// without a check, and the leader would send no further summary. If the append is dropped, the leader sends another.
func (r *replica) hasOutdatedSummary(m *raftpb.Message) bool {
	return m.Context != nil && m.GetIndex() < r.commit && m.GetCommit() < r.commit
}

func (r *replica) hasOtherHistory(summary []byte) bool {
	return summary != nil && r.c.History != nil && r.c.History.Contradicts(summary, r.applied)
}
