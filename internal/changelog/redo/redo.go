package redo

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// An Applier replays change log records onto a table, one at a time. It wraps the ops of each
// record in a log entry and executes that entry with the same code that a replica uses.
type Applier struct {
	applier *command.Applier
	effect  command.Effect
	entry   []byte
}

// NewApplier returns an Applier that executes ops using the given command table.
func NewApplier(commands *command.Table) *Applier {
	return &Applier{applier: command.NewApplier(commands)}
}

// Apply applies r to the table of its partition. The version of every changed key is set to the
// record's index. Splits are ignored.
//
// The caller must not advance the table's clock (store.Table.SetTime) beyond the time of any op
// that is still to be applied, and an op may be older than the preceding record. As a result, the
// table may still contain expired keys. To find out whether a key has expired, compare its expiry
// with the time of the last record.
func (a *Applier) Apply(t *store.Table, r *changelog.Record) error {
	// The entry moved the log time backward. Advance the clock to the previous time first, so that
	// keys that had expired by then remain deleted.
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
	// An entry may mix a flush or a swap with other ops only if it contains a "time" op, so add one
	// unless the record has exactly one op.
	if count != 1 {
		entry = command.AppendTime(entry, r.Time)
		command.SetCount(entry, 1+count)
	}
	command.SetTimestamp(entry, r.Time)
	a.entry = append(entry, r.Ops...)
	return a.applier.Apply(t, r.Index, a.entry, nil)
}
