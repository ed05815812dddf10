package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// applyBytes is the amount of ops that a replay buffers before applying them, so that a large
	// record is applied in parts.
	applyBytes = 256 << 10
	// sweepEntries is the number of keys that a replay checks for expiration before each page. It
	// is larger than the number of writes in a page, so that sweeping keeps up.
	sweepEntries = 32 << 10
	// loadCopies estimates the memory needed to load a large value, as a multiple of its encoded
	// size.
	loadCopies = 4
)

// A replay rebuilds one partition's earlier state in a private table. It loads an older snapshot
// (the base snapshot) and applies the change log records up to the plan's cut, the log position of
// the state to restore. A record holds the ops, or single writes, that were committed together.
//
// To save memory, a replay handles only the live keys, which are those that can affect the result.
// For example, if only the key b is requested and the log contains RENAME a b, then a is live
// before that op. An earlier backward pass over the log (needs.go) has stored in needs the live
// keys and the pages of records that must be read. It has also found the "final" expiries: those
// that pass before the result is used and that no later op can cancel, which makes the key's
// earlier writes irrelevant.
type replay struct {
	*writer
	needs      *needs
	table      *store.Table
	now        int64  // the table's current time, in Unix ms
	pendingOps []byte // ops that are waiting to be applied
}

// fromBase replays a partition from base and passes the resulting keys to w.out. It does the same
// for the partition's children that have no base snapshot of their own.
func (w *writer) fromBase(ctx context.Context, base changelog.BaseSnapshot) error {
	w.expiryBytes = 0
	n, err := w.analyze(ctx, base.Partition, base.Index)
	if err != nil {
		return err
	}
	r := w.newReplay(n)
	defer r.table.Close()
	if base.Index > 0 {
		err := r.loadBase(ctx, base)
		if errors.Is(err, ErrMemory) {
			return ErrMemory
		}
		if err != nil {
			return &baseError{base, err}
		}
	}
	return r.run(ctx, base.Partition)
}

func (w *writer) newReplay(n *needs) *replay {
	return &replay{writer: w, needs: n, table: store.New(store.Options{Memory: w.tables})}
}

// loadBase loads the live keys of a base snapshot. Large values that are not needed are skipped
// without being read into memory.
func (r *replay) loadBase(ctx context.Context, base changelog.BaseSnapshot) error {
	f, err := r.past.Source.OpenBase(ctx, base)
	if err != nil {
		return err
	}
	shouldLoadLarge := func(e *store.Entry, valueBytes int64) (bool, error) {
		if !r.needsInitial(e.Key) || r.isExpired(e.Key, e.ExpireAt) {
			return false, r.load([]store.Entry{*e})
		}
		return true, r.memory.reserve(loadCopies * valueBytes)
	}
	_, err = snapshot.LoadFiltered(f, shouldLoadLarge, func(m snapshot.Meta) (snapshot.Sink, error) {
		// Group 0 is the meta group, so partition n is group n+1.
		if int(m.Group) != base.Partition+1 || m.Index != base.Index {
			return nil, fmt.Errorf("%s is a snapshot of partition %d at index %d", f.Name(), int(m.Group)-1, m.Index)
		}
		r.now = m.Timestamp
		r.table.SetTime(r.now)
		return r.load, nil
	})
	return err
}

// needsInitial reports whether a key's value at the start of the replay can affect the result.
func (r *replay) needsInitial(stored []byte) bool {
	return r.needs.isLive(stored) && !r.isDiscardedAfter(stored, opPosition{})
}

// load adds the live keys among a batch of initial entries to the table. It overwrites the contents
// of entries.
func (r *replay) load(entries []store.Entry) error {
	kept := entries[:0]
	for _, e := range entries {
		if !r.needsInitial(e.Key) {
			continue
		}
		if !r.isExpired(e.Key, e.ExpireAt) {
			kept = append(kept, e)
		} else if r.isInState(e.ExpireAt) {
			kept = append(kept, store.Entry{Key: e.Key, ExpireAt: e.ExpireAt, Version: e.Version})
		}
	}
	if err := r.table.LoadAll(kept); err != nil {
		return err
	}
	return r.memory.check(r.tables.Resident())
}

// isExpired reports whether a key's value is irrelevant because it expires before the result is
// used, and no op can extend its lifetime or copy it. If such a key still belongs in the state, the
// replay stores an empty string as its value.
func (w *writer) isExpired(stored []byte, expireAt int64) bool {
	return w.expiresBeforeUse(expireAt) && !w.clockWentBack && !w.read.mayHave(stored)
}

// isInState reports whether a key with this expiration time still exists at the time of the
// restored state.
func (w *writer) isInState(expireAt int64) bool {
	return !command.Expired(expireAt, w.Time.UnixMilli())
}

// run applies the needed records and emits the partition's keys. It also emits the keys of children
// that have no base snapshot.
func (r *replay) run(ctx context.Context, partition int) error {
	// Keys in slots from end on remain in the table, but belong to child partitions.
	end := uint16(ring.Slots)
	for _, page := range slices.Backward(r.needs.pages) {
		r.freeMemory(page.earliest)
		err := eachRecord(ctx, r.past.Source, page.Span, page.timeline, func(record *changelog.Record) error {
			if err := r.applyRecord(&page, record); err != nil {
				return fmt.Errorf("partition %d: %w", partition, err)
			}
			// Split.At is the first slot that a split moves to a new partition, or 0 if the record
			// is not a split.
			if record.Split.At == 0 {
				return nil
			}
			err := r.split(ctx, record.Split, end)
			end = record.Split.At
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := r.checkStandby(r.table); err != nil {
		return err
	}
	return r.emit(ctx, partition, r.table, func(key []byte) bool { return ring.Slot(key) < end })
}

// freeMemory removes keys that have expired by earliest, which must be a lower bound on the times
// of all remaining ops.
func (r *replay) freeMemory(earliest int64) {
	if earliest > r.now {
		r.now = earliest
		r.table.SetTime(r.now)
	}
	r.table.Sweep(r.now, sweepEntries)
	r.table.FreeGarbage()
	for r.table.CompactStep() {
	}
}

// applyRecord applies the ops in a record that write a potentially live key.
func (r *replay) applyRecord(page *neededPage, record *changelog.Record) error {
	part := changelog.Record{Index: record.Index, Time: record.Time, TimeBefore: record.TimeBefore}
	// TimeBefore is set if the clock went backward at this record.
	if record.TimeBefore != 0 {
		r.now = record.Time // Apply rolls back the table's time
	}
	opTime := record.Time
	apply := func() error {
		part.Ops = r.pendingOps
		err := r.applier.Apply(r.table, &part)
		part.Time = opTime
		part.TimeBefore = 0
		r.pendingOps = r.pendingOps[:0]
		if len(part.Ops) >= applyBytes {
			r.table.FreeGarbage()
		}
		return errors.Join(err, r.memory.check(r.tables.Resident()))
	}
	err := r.eachOp(record, func(op *redo.Op, at opPosition) error {
		if op.Name == "time" {
			opTime = op.At
		}
		writesLive := func(a redo.Access) bool {
			return a.Writes && r.needs.mayBeLive(a.Key, page, record.Index) && !r.isDiscardedAfter(a.Key, at)
		}
		if len(op.Accesses) > 0 && !slices.ContainsFunc(op.Accesses, writesLive) {
			return nil
		}
		if err := r.add(op, at); err != nil || len(r.pendingOps) < applyBytes {
			return err
		}
		return apply()
	})
	if err != nil || (len(r.pendingOps) == 0 && part.TimeBefore == 0) {
		return err
	}
	return apply()
}

// add appends an op to r.pendingOps. If the op's value will expire before the state is used, add
// substitutes a deletion, followed by an empty placeholder if the key still belongs in the state.
func (r *replay) add(op *redo.Op, at opPosition) (err error) {
	setsValue := op.Name == "put" || op.Name == "store"
	if (setsValue && r.isExpired(op.Key, op.At)) || r.finalExpiryOf(op.Key, at) == at {
		r.pendingOps = command.AppendDelete(r.pendingOps, op.Key, command.DeleteOp{})
		if r.isInState(op.At) {
			r.pendingOps = command.AppendPut(r.pendingOps, op.Key, nil, command.PutOp{ExpireAt: op.At})
		}
		return nil
	}
	// The destination of a command such as COPY was not live before this op, so it may hold a stale
	// value that would make the command fail. Delete it first.
	for _, a := range op.Accesses {
		isSource := func(other redo.Access) bool { return other.Reads && string(other.Key) == string(a.Key) }
		if op.Name == "call" && !a.Reads && !slices.ContainsFunc(op.Accesses, isSource) {
			r.pendingOps = command.AppendDelete(r.pendingOps, a.Key, command.DeleteOp{})
		}
	}
	if err := r.memory.reserve(loadCopies * op.Size); err != nil {
		return err
	}
	r.pendingOps, err = op.Append(r.pendingOps)
	return err
}

// split replays the partition created by a split, unless it has its own base snapshot. The new
// partition receives the parent's keys in the slots from split.At up to, but not including, end.
func (r *replay) split(ctx context.Context, split changelog.Split, end uint16) (err error) {
	n := r.needs.children[split.Into]
	if n == nil {
		return nil
	}
	child := r.newReplay(n)
	defer child.table.Close()
	moved := filteredView{r.table.NewView(), func(e *store.Entry) bool {
		slot := ring.Slot(e.Key)
		return slot >= split.At && slot < end
	}}
	for batch := moved.Next(nil); len(batch) > 0 && err == nil; batch = moved.Next(batch) {
		err = child.load(batch)
	}
	moved.Close()
	if err != nil {
		return err
	}
	return child.run(ctx, split.Into)
}
