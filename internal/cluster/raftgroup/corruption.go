package raftgroup

import "github.com/prakashpandey/vegadb/internal/storage/wal"

// CorruptionCheck determines whether a corrupt snapshot is the only data that a group has lost. It
// is consulted when the group's Recovery fails.
//
// The distinction matters because all groups share one log. If the log is intact, then this node's
// votes in all other groups are intact too, and the group's other replicas can simply replace this
// replica. If log records are missing as well, votes may have been lost in several groups.
//
//	for each record of the group: d.Add(&rec)    // the same records as for Recovery
//	hard, only := d.OnlySnapshotLost()
type CorruptionCheck struct {
	recovery *Recovery
	index    uint64 // index of the corrupt snapshot
	// reached is the group's highest index in the log. A snapshot either covers entries that were
	// written to the log earlier, or was received from the leader, which the log also records. If
	// the log does not reach the snapshot's index, the log's tail must therefore be missing.
	reached uint64
	err     error
}

// NewCorruptionCheck returns a CorruptionCheck for group. index is the highest index among the
// group's corrupt snapshots, and mustReach has the same meaning as BaseSnapshot.MustReach.
//
// mustReach is thus an index that the group is known to have reached. The check replays the log
// through a Recovery, the type that validates a group's records at startup, as if the snapshot were
// readable. Any gap that remains must then be in the log.
func NewCorruptionCheck(group uint32, index, mustReach uint64) *CorruptionCheck {
	r := NewRecovery(group,
		BaseSnapshot{Index: index, Raft: true, Source: "the corrupt snapshot", MustReach: mustReach})
	// The snapshot is unreadable, so the term of its last entry is unknown and cannot be checked.
	r.anyTerm = true
	return &CorruptionCheck{recovery: r, index: index}
}

// Add processes the group's next log record.
func (d *CorruptionCheck) Add(rec *wal.Record) {
	if d.err != nil {
		return
	}
	checked := *rec
	switch {
	case IsEntry(rec.Type):
		checked.Payload = nil // entries are checked but not applied
		d.reached = max(d.reached, rec.Index)
	// A reset record shows that a snapshot was received from the leader, and holds its index.
	case rec.Type == RecordReset:
		index, err := decodeNumber(rec)
		d.reached = max(d.reached, index)
		d.err = err
	case rec.Type == RecordGone:
		d.reached = 0 // earlier records belong to a removed replica
	}
	if d.err == nil {
		_, d.err = d.recovery.Add(&checked)
	}
	// Discard the committed entries, which a real recovery would apply.
	for d.recovery.Next() != nil {
	}
}

// OnlySnapshotLost returns the replica's hard state and reports whether the corrupt snapshot is the
// only missing data. Call it after the last record has been added.
//
// The hard state is the replica's ID, term, vote and commit index. For example, suppose that the
// corrupt snapshot is at index 20. A log with a hard state and entries 19 to 22 is intact. A log
// that ends at entry 13 has lost its tail, and one whose entries start at 22 has lost entry 21.
func (d *CorruptionCheck) OnlySnapshotLost() (HardState, bool) {
	// The log is intact if every record was valid, it contains a hard state, and it reaches the
	// snapshot's index.
	hard, raft := d.recovery.Raft()
	return hard, d.err == nil && raft && max(d.reached, hard.Commit) >= d.index && d.recovery.Finish() == nil
}
