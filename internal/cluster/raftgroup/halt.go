package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// This file detects a leader whose log conflicts with a follower's committed entries.
//
// Raft's Leader Completeness property holds only if no voter ever loses its persistent state. If a
// node is started from an old copy of its disk, a leader can be elected that is missing entries
// which a follower has already committed. That follower may hold the only copy of acknowledged
// writes. Raft never rechecks committed entries, so it would either append the leader's entries to
// the follower's different history or overwrite that history with a snapshot.
//
// To prevent this, a follower compares the leader's log with its own committed entries and halts if
// they conflict. A halted replica stops sending and receiving messages and preserves its state. To
// the rest of the group, it appears to be down.
//
// Comparing terms reveals most conflicts. However, a voter that has lost its record of a term can
// elect a second leader in the same term. The leader therefore also attaches a summary of its
// History to its appends, until the follower has accepted an append in the current term.

// History distinguishes two logs whose entries differ despite having the same terms. Its methods
// are called only on the host's goroutine.
type History interface {
	// Refresh is called after entries have been applied. The other methods must not block on a
	// CommittedBatch that is applied later.
	Refresh()
	// Summary returns a compact description of the applied entries.
	Summary() []byte
	// Contradicts reports whether another replica's Summary proves that the two logs differ at or
	// before index applied.
	Contradicts(summary []byte, applied uint64) bool
}

// Halt halts the group's local replica, for example because it had already halted before a restart.
func (h *Host) Halt(group uint32) {
	if r := h.replicas[group]; r != nil {
		r.halted = true
	}
}

// CheckSnapshot halts the group's local replica if its committed entries conflict with a received
// snapshot. leaderTerm is the sender's term, and index, term and summary describe the snapshot.
// Call it before the snapshot file is put in place.
func (h *Host) CheckSnapshot(group uint32, leaderTerm, index, term uint64, summary []byte) {
	if r := h.replicas[group]; r != nil && leaderTerm >= r.term {
		r.halted = r.halted || r.contradicts(index, term) || r.hasOtherHistory(summary)
	}
}

// checkAppend halts the replica if its committed entries conflict with the append m. Appends from
// earlier terms are ignored, because a deposed leader may legitimately be missing committed
// entries.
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

// contradicts reports whether a log that contains an entry with the given index and term must
// conflict with this replica's committed entries. Because terms never decrease along a log, it is
// sufficient to compare against the nearest committed entry in memory.
func (r *replica) contradicts(index, term uint64) bool {
	nearest := min(max(index, r.log.offset), r.commit)
	localTerm, err := r.log.Term(nearest)
	// An entry at or before nearest cannot have a higher term than localTerm, and an entry at or
	// after it cannot have a lower term.
	tooNew := index <= nearest && term > localTerm
	tooOld := index >= nearest && term < localTerm
	return err == nil && (tooNew || tooOld)
}

// hasOutdatedSummary reports whether the summary in the append m is too old to cover this replica's
// committed entries. This can happen when a new leader's first append is delayed in a queue. Raft
// would acknowledge the committed entries without checking them, and the leader would then stop
// sending summaries. Dropping the append makes the leader send a fresh summary instead.
func (r *replica) hasOutdatedSummary(m *raftpb.Message) bool {
	return m.Context != nil && m.GetIndex() < r.commit && m.GetCommit() < r.commit
}

// hasOtherHistory reports whether summary, which describes another replica's History, conflicts
// with the entries that this replica has applied.
func (r *replica) hasOtherHistory(summary []byte) bool {
	return summary != nil && r.c.History != nil && r.c.History.Contradicts(summary, r.applied)
}
