package undo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Selection chooses keys. An empty list allows all.
type Selection struct {
	Prefixes  []string
	Databases []int
	Key       *Key // if it is set, no other key is selected
}

// All reports whether every key is selected.
func (s *Selection) All() bool { return s.Key == nil && len(s.Prefixes)+len(s.Databases) == 0 }

// Has reports whether a key is selected. It takes the key as it is stored.
func (s *Selection) Has(stored []byte) bool {
	db, key := database.Split(stored)
	if s.Key != nil {
		return db == s.Key.Database && string(key) == s.Key.Name
	}
	begins := func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) }
	inDatabase := (len(s.Databases) == 0 && db < database.Count) || slices.Contains(s.Databases, db)
	return inDatabase && (len(s.Prefixes) == 0 || slices.ContainsFunc(s.Prefixes, begins))
}

// maxLostUploads is how often Write begins again because the store has lost an upload.
const maxLostUploads = 3

// Write writes the selected keys of the state as a backup. dir must be empty or missing, and stays so after
// an error. If a base snapshot is damaged or its node is gone, Write makes a new plan without it, and begins again.
func (p *Plan) Write(
	ctx context.Context, dir backup.Folder, only Selection, o backup.Options,
) (m *backup.Manifest, err error) {
	for lost := 0; ; lost++ {
		err = p.withReadableBases(ctx, func() error {
			m, err = p.write(ctx, dir, only, o)
			return err
		})
		if !errors.Is(err, backup.ErrUploadLost) || lost == maxLostUploads {
			return m, err
		}
	}
}

// withReadableBases calls replay. While that fails at a base snapshot, it plans without that one, and calls it again.
func (p *Plan) withReadableBases(ctx context.Context, replay func() error) error {
	for {
		err := replay()
		bad, ok := errors.AsType[*baseError](err)
		if !ok || ctx.Err() != nil {
			return err
		}
		past := *p.past
		past.Bases = slices.DeleteFunc(slices.Clone(past.Bases), func(b changelog.BaseSnapshot) bool {
			return b.Cursor == bad.base.Cursor && b.Holder == bad.base.Holder
		})
		next, noOther := past.Plan(ctx, p.target)
		if noOther != nil {
			return fmt.Errorf("%w; and without that base snapshot: %w", err, noOther)
		}
		next.Unreadable = append(p.Unreadable, bad)
		*p = *next
	}
}

// baseError means that a base snapshot cannot be read.
type baseError struct {
	base changelog.BaseSnapshot
	error
}

func (e *baseError) Unwrap() error { return e.error }

func (p *Plan) write(
	ctx context.Context, dir backup.Folder, only Selection, o backup.Options,
) (*backup.Manifest, error) {
	functions, err := p.past.Source.Functions(ctx)
	if err != nil {
		return nil, err
	}
	moment := p.Time
	if moment.IsZero() {
		moment = time.UnixMilli(0)
	}
	partitions := p.Cut[len(p.Cut)-1].Partition + 1
	out, err := backup.Compose(dir, p.past.ClusterID, partitions, moment, o)
	if err != nil {
		return nil, err
	}
	w := p.newWriter(out, only)
	for partition := range partitions {
		if base, ok := p.bases[partition]; ok {
			err = w.fromBase(ctx, base)
		} else if _, exists := w.cut[partition]; !exists { // it is split off later, or the target does not need it
			err = out.Add(ctx, partition, 0, nil)
		}
		if err != nil {
			return nil, errors.Join(err, out.Abandon())
		}
	}
	return out.Finish(functions, p.past.VersionOffset)
}

// output takes the entries of each partition, as backup.Composer does.
type output interface {
	Add(ctx context.Context, partition int, index uint64, entries snapshot.Source) error
}

// writer is the state of one call of Write.
type writer struct {
	*Plan
	out     output
	only    Selection
	cut     map[int]changelog.Cursor
	applier *redo.Applier
}

func (p *Plan) newWriter(out output, only Selection) *writer {
	return &writer{Plan: p, out: out, only: only, cut: byPartition(p.Cut), applier: redo.NewApplier(types.Table())}
}

func (w *writer) fromBase(ctx context.Context, base changelog.BaseSnapshot) error {
	table := store.New(store.Options{})
	defer func() { table.Close() }()
	if base.Index > 0 {
		f, err := w.past.Source.OpenBase(ctx, base)
		if err != nil {
			return &baseError{base, err}
		}
		_, err = snapshot.LoadFile(f, func(m snapshot.Meta) (snapshot.Sink, error) {
			if int(m.Group) != base.Partition+1 || m.Index != base.Index {
				return nil, fmt.Errorf("%s has partition %d at index %d", f.Name(), int(m.Group)-1, m.Index)
			}
			table.Close()
			table = store.New(store.Options{SizeHint: int(m.Entries)})
			table.SetTime(m.Timestamp)
			return table.LoadAll, nil
		})
		if err != nil {
			return &baseError{base, err}
		}
	}
	return w.replay(ctx, table, base.Cursor)
}

// freeAfterBytes is the size of the ops after which replay frees the values that they have deleted.
const freeAfterBytes = 64 << 10

// replay applies the records from a cursor to the cut, and writes the partition's file. It also writes those
// of the children without a base snapshot.
func (w *writer) replay(ctx context.Context, table *store.Table, at changelog.Cursor) error {
	end := uint16(ring.Slots) // the table keeps the keys from this slot on, but they belong to children
	span := changelog.Span{Partition: at.Partition, After: at.Index, Last: w.cut[at.Partition].Index}
	applied := 0
	err := eachRecord(ctx, w.past.Source, span, 0, func(r *changelog.Record) error {
		if err := w.applier.Apply(table, r); err != nil {
			return fmt.Errorf("partition %d: %w", at.Partition, err)
		}
		applied += len(r.Ops)
		if applied >= freeAfterBytes {
			table.FreeGarbage()
			applied = 0
		}
		if r.Split.At == 0 {
			return nil
		}
		err := w.split(ctx, table, r, end)
		end = r.Split.At
		return err
	})
	if err != nil {
		return err
	}
	if err := w.checkStandby(table); err != nil {
		return err
	}
	entries := filtered{table.NewView(), func(key []byte) bool { return ring.Slot(key) < end && w.only.Has(key) }}
	defer entries.Close()
	return w.out.Add(ctx, at.Partition, span.Last, entries)
}

// checkStandby refuses the state of a standby that has writes after the target. A standby's log time is
// behind that of its source.
func (w *writer) checkStandby(table *store.Table) error {
	key := []byte(changelog.StandbyKey)
	stripe, hash := table.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	var state struct {
		CompleteMs int64 `json:"complete_ms"`
	}
	found := stripe.Find(hash, key, &e) && json.Unmarshal(e.Value, &state) == nil
	if !found || w.target.event != 0 || state.CompleteMs <= w.target.time {
		return nil
	}
	ahead := time.Duration(state.CompleteMs-w.target.time) * time.Millisecond
	return fmt.Errorf("the times in the change log of a standby are early, so this state has writes of %v after the "+
		"target: use --before, an earlier time, or the change log of the source", ahead.Round(time.Millisecond))
}

// split replays a new partition, unless it has a base snapshot. It gets the parent's slots below end.
func (w *writer) split(ctx context.Context, parent *store.Table, r *changelog.Record, end uint16) (err error) {
	_, hasBase := w.bases[r.Split.Into]
	_, needed := w.cut[r.Split.Into]
	if hasBase || !needed {
		return nil
	}
	child := store.New(store.Options{})
	defer child.Close()
	moved := filtered{parent.NewView(), func(key []byte) bool {
		slot := ring.Slot(key)
		return slot >= r.Split.At && slot < end
	}}
	for some := moved.Next(nil); len(some) > 0 && err == nil; some = moved.Next(some) {
		err = child.LoadAll(some)
	}
	moved.Close()
	if err != nil {
		return err
	}
	return w.replay(ctx, child, changelog.Cursor{Partition: r.Split.Into, Index: r.Index})
}

// filtered is a table view with only some keys.
type filtered struct {
	*store.TableView
	keeps func(key []byte) bool
}

func (f filtered) Next(dst []store.Entry) []store.Entry {
	for {
		dst = f.TableView.Next(dst)
		if len(dst) == 0 {
			return dst
		}
		dst = slices.DeleteFunc(dst, func(e store.Entry) bool { return !f.keeps(e.Key) })
		if len(dst) > 0 {
			return dst
		}
	}
}
