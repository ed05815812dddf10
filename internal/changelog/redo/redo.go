package redo

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Applier applies records, one at a time.
type Applier struct {
	applier *command.Applier
	effect  command.Effect
	entry   []byte
}

// NewApplier returns an Applier for records with these commands.
func NewApplier(commands *command.Table) *Applier {
	return &Applier{applier: command.NewApplier(commands)}
}

// Apply applies a record to the table of its partition. Changed keys get the record's index as their version.
// It does nothing for a Split.
//
// The table's own time (store.Table.SetTime) must not pass the time of any later op, and an op may be older than
// the record before it. So the table may keep keys that have expired: judge them by the time of the last record.
func (a *Applier) Apply(t *store.Table, r *changelog.Record) error {
	if r.TimeBefore != 0 {
		t.SetTime(r.TimeBefore)
		t.SetTime(r.Time)
	}
	count := 0
	for ops := r.Ops; len(ops) > 0; count++ {
		var err error
		if ops, err = a.effect.Decode(ops); err != nil {
			return fmt.Errorf("record %d: %w", r.Index, err)
		}
	}
	entry := command.Begin(a.entry[:0])
	if count != 1 { // only a time allows a flush or a swap among other ops
		entry = command.AppendTime(entry, r.Time)
		command.SetCount(entry, 1+count)
	}
	command.SetTimestamp(entry, r.Time)
	a.entry = append(entry, r.Ops...)
	return a.applier.Apply(t, r.Index, a.entry, nil)
}
