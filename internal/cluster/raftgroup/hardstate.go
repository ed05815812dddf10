package raftgroup

import "github.com/prakashpandey/vegadb/internal/storage/wal"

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
		recs = append(recs, StateRecord(r.group, hard))
	}
	return recs
}

// firstRecords appends the records that must come before all others of this replica or this start.
func (r *replica) firstRecords(recs []wal.Record) []wal.Record {
	if parent := r.host.replicas[r.c.Parent]; r.c.Parent != 0 {
		// Recovery must apply the split before it reads the records of this replica.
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

// Record appends the node's own records: all of them, or none with wal.ErrNoSpace. Call it only on the
// loop.
func (w *logWriter) Record(recs ...wal.Record) error {
	if len(w.backlog) > 0 { // they must not overtake it
		return wal.ErrNoSpace
	}
	_, _, err := w.append(recs)
	return err
}
