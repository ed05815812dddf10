package undo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file turns a Plan into a backup of the cluster's earlier state. For each partition, the plan
// names an older snapshot (the base snapshot) and the log position up to which the change log is
// replayed on top of it (the cut). Write replays one partition at a time in memory and adds its
// selected keys to the backup.

// A Selection specifies which keys to restore. An empty Prefixes or Databases list matches
// everything.
type Selection struct {
	Prefixes  []string
	Databases []int
	Key       *Key // if not nil, only this key is selected
	// ExpiredBy is the time, in Unix milliseconds, at which the state will be used. To save memory,
	// the values of keys that expire by then may be replaced with empty strings. Zero preserves all
	// values.
	ExpiredBy int64
}

// All reports whether every key is selected.
func (s *Selection) All() bool { return s.Key == nil && len(s.Prefixes)+len(s.Databases) == 0 }

// Has reports whether a key, given in its stored form, is selected.
func (s *Selection) Has(stored []byte) bool {
	db, key := database.Split(stored)
	if s.Key != nil {
		return db == s.Key.Database && string(key) == s.Key.Name
	}
	inDatabase := (len(s.Databases) == 0 && db < database.Max) || slices.Contains(s.Databases, db)
	return inDatabase && s.hasPrefix(key)
}

func (s *Selection) hasPrefix(name []byte) bool {
	matches := func(prefix string) bool { return bytes.HasPrefix(name, []byte(prefix)) }
	return len(s.Prefixes) == 0 || slices.ContainsFunc(s.Prefixes, matches)
}

// maxLostUploads is the number of times that Write starts over because the object store lost an
// upload.
const maxLostUploads = 3

// Write writes the selected keys of the state to dir as a backup. dir must be empty or not exist,
// and is left that way after an error. If a base snapshot is corrupt or its node is unavailable,
// Write replans without that snapshot and starts over. It returns ErrMemory if a partition's
// selected keys do not fit in memory.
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

// withReadableBases calls replay. Each time replay fails because a base snapshot is unreadable, it
// replaces p with a plan that avoids that snapshot and calls replay again.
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
		next, planErr := past.Plan(ctx, p.target)
		if planErr != nil {
			return fmt.Errorf("%w; and without that base snapshot: %w", err, planErr)
		}
		next.Unreadable = append(p.Unreadable, bad)
		*p = *next
	}
}

// baseError reports that a base snapshot could not be read.
type baseError struct {
	base changelog.BaseSnapshot
	error
}

func (e *baseError) Unwrap() error { return e.error }

// write makes one attempt to write the backup, replaying one partition at a time.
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
		} else if _, exists := w.cut[partition]; !exists { // split off later, or not needed
			err = out.Add(ctx, partition, 0, nil)
		}
		if err != nil {
			return nil, errors.Join(err, out.Abandon())
		}
	}
	p.Written = w.size
	return out.Finish(functions, p.past.VersionOffset)
}

// An output receives the entries of each partition. It is implemented by backup.Composer.
type output interface {
	Add(ctx context.Context, partition int, index uint64, entries snapshot.Source) error
}

// writer holds the state shared by the replays in one call to Write. A replay rebuilds one
// partition in memory from a base snapshot and the change log (see replay.go), and the writer
// passes the resulting keys to its output.
type writer struct {
	*Plan
	out     output
	only    Selection
	cut     map[int]changelog.Cursor
	ops     redo.OpReader
	applier *redo.Applier
	tables  *store.Memory
	memory  memoryGuard
	size    Size // total size of the keys passed to out

	// The following fields are results of the backward analysis of the log (see needs.go).
	read          *nameSet // keys whose value or expiration time some op reads
	recordReads   []uint32 // name hashes that the current record will add to read
	sources       *nameSet // keys that are read by a multi-key op
	expiryBytes   int      // see maxExpiryBytes
	clockWentBack bool
	stepBytes     int64 // upper bound on the memory used by the analysis
}

func (p *Plan) newWriter(out output, only Selection) *writer {
	return &writer{
		Plan: p, out: out, only: only, cut: byPartition(p.Cut),
		ops: redo.OpReader{Commands: types.Table()}, applier: redo.NewApplier(types.Table()),
		tables: store.NewMemory(0), memory: memoryGuard{free: p.past.FreeMemory},
		read: new(nameSet), sources: new(nameSet),
	}
}

// eachOp calls visit for each op in a record, along with the op's position in the log.
func (w *writer) eachOp(r *changelog.Record, visit func(*redo.Op, opPosition) error) error {
	count := 0
	return w.ops.Each(r, func(op *redo.Op) error {
		count++
		return visit(op, opPosition{r.Index, count})
	})
}

// emit passes the selected keys in table to w.out, skipping keys for which belongs returns false.
func (w *writer) emit(ctx context.Context, partition int, table *store.Table, belongs func(key []byte) bool) error {
	var valueBytes int64 // size of the current value, which may span several entries
	var errMemory error  // the output also uses memory if it is a file in a tmpfs
	entries := filteredView{table.NewView(), func(e *store.Entry) bool {
		if errMemory != nil || !belongs(e.Key) || !w.only.Has(e.Key) {
			return false
		}
		// A large value is split over several entries. Count its key only for the first one.
		if e.Part != store.NextPart {
			w.size.Keys++
			w.size.NameBytes += int64(len(e.Key))
			valueBytes = 0
		}
		valueBytes += int64(len(e.Value))
		w.size.Largest = max(w.size.Largest, valueBytes)
		w.size.Bytes += int64(len(e.Key) + len(e.Value))
		errMemory = cmp.Or(w.memory.reserve(2*int64(len(e.Value))), w.memory.check(w.size.Bytes))
		return errMemory == nil
	}}
	defer entries.Close()
	err := w.out.Add(ctx, partition, w.cut[partition].Index, entries)
	return cmp.Or(errMemory, err)
}

// checkStandby returns an error if the state comes from a standby (a cluster that replicates
// another, its source) and contains writes that the source made after the target. This can happen
// because the times in a standby's log lag behind its source's. A standby stores under StandbyKey
// the source time up to which it has all writes, so that time must not be after the target.
func (w *writer) checkStandby(table *store.Table) error {
	key := []byte(changelog.StandbyKey)
	stripe, hash := table.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	var state struct {
		CompleteMs int64 `json:"complete_ms"`
	}
	found := stripe.Find(hash, key, &e) && json.Unmarshal(e.Value, &state) == nil
	if !found || !w.target.isTime() || state.CompleteMs <= w.target.time {
		return nil
	}
	ahead := time.Duration(state.CompleteMs-w.target.time) * time.Millisecond
	return fmt.Errorf("the times in a standby's change log are earlier than its source's, so this state "+
		"includes writes from %v after the target: use --before, an earlier time, or the source's change log",
		ahead.Round(time.Millisecond))
}

// filteredView is a table view that returns only the entries for which keep returns true. Their
// values are loaded, which costs nothing because the table is not being written.
type filteredView struct {
	*store.TableView
	keep func(*store.Entry) bool
}

func (f filteredView) Next(dst []store.Entry) []store.Entry {
	for {
		dst = f.TableView.Next(dst)
		if len(dst) == 0 {
			return dst
		}
		kept := dst[:0]
		for i := range dst {
			dst[i].Load()
			if f.keep(&dst[i]) {
				kept = append(kept, dst[i])
			}
		}
		if len(kept) > 0 {
			return kept
		}
	}
}
