package raftgroup

import "github.com/prakashpandey/vegadb/internal/storage/wal"

// This file produces the log records that are written outside of Raft's normal append path. Most of
// them store a hard state, which is a replica's term, vote and commit index. The shared write-ahead
// log must always contain a hard state for every replica, so one is written when the replica starts
// and again before the log is truncated.
//
// All of a node's Raft groups share that log, and truncation removes its oldest records. An idle
// group may not have written a hard state since then, and would otherwise lose its only record of
// how it voted. Records normally come from Host.Work, which collects the pending output of all
// groups. replica.written is the last hard state that a replica emitted, and replica.recorded is
// set once Work has emitted its first.

// StateRecords returns a record of every group's hard state. The caller must append these records
// before it truncates the front of the log, so that the hard states are not lost.
func (h *Host) StateRecords() []wal.Record {
	recs := make([]wal.Record, 0, len(h.order))
	for _, r := range h.order {
		if !r.recorded {
			// The replica's first Work emits these records again, because the caller may not have
			// space for them now.
			recs = r.firstRecords(recs)
			continue
		}
		// Use the most recently emitted hard state. A newer hard state will be written in its own
		// record, and its commit index may refer to entries that are not in the log yet. Applied
		// entries are always in the log.
		hard := r.written
		hard.Commit = max(hard.Commit, r.applied)
		recs = append(recs, StateRecord(r.group, hard))
	}
	return recs
}

// firstRecords appends to recs the records that must precede all other records of a new or
// restarted replica. These are its hard state, preceded by a RecordFork if the replica was just
// split off from a parent group, and followed by a RecordReset if its log conflicts with its
// snapshot.
//
// A RecordFork names the parent group and the log index of the split, from which recovery rebuilds
// the replica's initial data. A RecordReset tells recovery that the snapshot replaces all earlier
// entries.
func (r *replica) firstRecords(recs []wal.Record) []wal.Record {
	if parent := r.host.replicas[r.c.Parent]; r.c.Parent != 0 {
		// Record the parent's commit index first, so that recovery applies the split before it
		// reads this replica's records.
		hard := parent.written
		hard.Commit = max(hard.Commit, r.c.Applied)
		origin := Origin{Parent: r.c.Parent, Term: r.c.AppliedTerm, Index: r.c.Applied, Replica: r.id}
		recs = append(recs, StateRecord(r.c.Parent, hard), ForkRecord(r.group, origin))
	}
	recs = append(recs, StateRecord(r.group, r.written))
	if r.c.Diverged {
		recs = append(recs, ResetRecord(r.group, r.applied, r.appliedTerm))
	}
	return recs
}

// Record appends records that originate from the node itself rather than from Raft. It appends
// either all of them or, returning wal.ErrNoSpace, none. It must be called on the loop goroutine.
func (w *logWriter) Record(recs ...wal.Record) error {
	// The backlog holds records that did not fit on a full disk. New records must not overtake
	// them.
	if len(w.backlog) > 0 {
		return wal.ErrNoSpace
	}
	_, _, err := w.append(recs)
	return err
}
