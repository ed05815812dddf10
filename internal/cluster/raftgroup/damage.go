package raftgroup

import "github.com/prakashpandey/vegadb/internal/storage/wal"

// Damage decides whether a damaged snapshot is the only thing that a group has lost. It is used when the
// Recovery of the group fails. If the log is complete, the votes of this node in all other groups are safe
// too, and the group's other replicas can replace this one. If anything else is missing, votes of several
// groups may be lost.
//
//	for each record of the group: d.Add(&rec)    // the same records as for Recovery
//	hard, only := d.Lost()
type Damage struct {
	r     *Recovery
	index uint64 // index of the damaged snapshot
	// reached is the highest index that the log shows for the group. Everything in a snapshot was in the
	// log before, or the log records that the snapshot was received. So a log that does not reach the
	// snapshot's index has lost its end.
	reached uint64
	err     error
}

// NewDamage returns a Damage for a group. index is the highest index of its damaged snapshots. For
// mustReach see BaseSnapshot.
func NewDamage(group uint32, index, mustReach uint64) *Damage {
	r := NewRecovery(group, BaseSnapshot{Index: index, Raft: true, Source: "the damaged snapshot", MustReach: mustReach})
	r.anyTerm = true
	return &Damage{r: r, index: index}
}

// Add takes the group's next record.
func (d *Damage) Add(rec *wal.Record) {
	if d.err != nil {
		return
	}
	checked := *rec
	switch {
	case IsEntry(rec.Type):
		checked.Payload = nil // entries are only checked, not applied
		d.reached = max(d.reached, rec.Index)
	case rec.Type == RecordReset:
		index, err := decodeNumber(rec)
		d.reached = max(d.reached, index)
		d.err = err
	case rec.Type == RecordGone:
		d.reached = 0 // the records before belong to a removed replica
	}
	if d.err == nil {
		_, d.err = d.r.Add(&checked)
	}
	for d.r.Next() != nil {
	}
}

// Lost is called after the last record. It reports whether only the damaged snapshot is missing, and
// returns the hard state (term and vote) of the lost replica.
func (d *Damage) Lost() (HardState, bool) {
	hard, raft := d.r.Raft()
	return hard, d.err == nil && raft && max(d.reached, hard.Commit) >= d.index && d.r.Finish() == nil
}
