package redo

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// An Applier rebuilds the state of a partition by replaying change log records onto its table (its
// in-memory key-value store), one at a time. A record lists the changes that one log entry made, as
// encoded ops such as "put this value". Log entries use the same encoding, so the Applier only has
// to prepend an entry header and execute the result with the same code that a replica uses. The
// header has cluster version 1, which applies to the calls that do not carry a version.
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
	// Keys expire by the timestamps in the log, and this record moved that time backward. Advance
	// the table's clock to the previous time first, so that keys that had expired by then remain
	// deleted.
	if r.TimeBefore != 0 {
		t.SetTime(r.TimeBefore)
		t.SetTime(r.Time)
	}
	// The entry header needs the number of ops, which can be found only by decoding them.
	count := 0
	for ops := r.Ops; len(ops) > 0; count++ {
		var err error
		if ops, err = a.effect.Decode(ops); err != nil {
			return fmt.Errorf("record %d: %w", r.Index, err)
		}
	}
	entry := command.Begin(a.entry[:0])
	// Begin writes the header for an entry with one op, so any other count has to be set
	// explicitly. Such an entry also starts with a "time" op, which sets the time for the ops after
	// it, because the entry format allows a flush or swap of databases to be mixed with other ops
	// only if a "time" op is present.
	if count != 1 {
		entry = command.AppendTime(entry, r.Time)
		command.SetCount(entry, 1+count)
	}
	command.SetTimestamp(entry, r.Time)
	a.entry = append(entry, r.Ops...)
	return a.applier.Apply(t, r.Index, a.entry, nil)
}
