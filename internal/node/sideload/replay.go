package sideload

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Replay supplies sideloaded values to log entries during recovery. A sideloaded value is a large
// collection that the log refers to only by number. A "lend" op assigns the number to a key's
// current value, and a later "take" op stores that value under another key. If the "lend" op is not
// replayed, the value is loaded from its file instead.
//
// A single goroutine must call the Replay, in log order, for every entry that contains such ops:
//
//	err := r.Before(group, table, ops) // only if the entry will be applied
//	…                                  // apply the entry
//	r.After(group, index, table, ops)  // even if a snapshot already contains the entry
type Replay struct {
	// Reserve is called with the size of each part of a value before that part is loaded. Returning
	// an error aborts the load.
	Reserve func(bytes int64) error

	files *Files
	held  map[uint64]*store.DetachedValue // keyed by Value.Number
}

// Replay starts a replay. f must not be used for anything else until the Replay is closed.
func (f *Files) Replay() *Replay {
	unlimited := func(int64) error { return nil }
	return &Replay{Reserve: unlimited, files: f, held: map[uint64]*store.DetachedValue{}}
}

// Before prepares for applying an entry. It retains the values that the entry lends, and offers the
// values that it takes to t, loading them from their files if necessary. An error means that a
// value could not be recovered.
func (r *Replay) Before(group uint32, t *store.Table, ops []command.Sideload) error {
	for _, op := range ops {
		if op.Lend {
			r.lend(t, op)
			continue
		}
		if r.held[op.Number] == nil {
			v := t.NewDetachedValue()
			path := r.files.path(&Value{Group: group, Number: op.Number})
			sink := snapshot.Each(func(e *store.Entry) error {
				if err := r.Reserve(int64(len(e.Value))); err != nil {
					return err
				}
				return v.Load(e)
			})
			_, err := snapshot.Load(r.files.FS, path, func(snapshot.Meta) (snapshot.Sink, error) { return sink, nil })
			if err != nil {
				v.Close()
				return err
			}
			r.held[op.Number] = v
		}
		t.Offer(op.Number, r.held[op.Number])
	}
	return nil
}

// lend retains the current value of op.Key for the entry that will take it.
func (r *Replay) lend(t *store.Table, op command.Sideload) {
	s, h := t.LockKey(op.Key)
	defer s.Unlock()
	// If another write got there first, the key now holds a different value or no longer exists. In
	// that case no entry takes this number.
	if e := new(store.Entry); s.Find(h, op.Key, e) && e.Large() && r.held[op.Number] == nil {
		r.held[op.Number] = store.DetachValue(e)
	}
}

// After records the files that an entry depends on, and schedules any missing ones to be written.
func (r *Replay) After(group uint32, index uint64, t *store.Table, ops []command.Sideload) {
	f := r.files
	for _, op := range ops {
		// Keep Next from reusing a number that appears in the log.
		f.last.Store(max(f.last.Load(), op.Number))
		if op.Lend {
			continue
		}
		// Undo the Offer that Before made.
		t.Withdraw(op.Number)
		v := &Value{Number: op.Number, Group: group, Index: index, Held: r.held[op.Number]}
		delete(r.held, op.Number)
		if _, err := f.FS.Stat(f.path(v)); err != nil && v.Held != nil {
			f.queue(v)
		} else {
			f.track(v)
		}
	}
}

// Close frees the lent values that no entry has taken.
func (r *Replay) Close() {
	for _, v := range r.held {
		v.Close()
	}
	clear(r.held)
}

// Clean removes the files that no entry refers to. It must be called after the whole log has been
// replayed. It also syncs the directory, because the previous process may have been killed before
// doing so.
func (f *Files) Clean() error {
	names, err := f.FS.List(f.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	referenced := map[string]bool{}
	for _, v := range f.stored {
		referenced[f.path(&v)] = true
	}
	for _, name := range names {
		if path := filepath.Join(f.Dir, name); !referenced[path] {
			err = errors.Join(err, f.FS.Remove(path))
		}
	}
	return errors.Join(err, f.FS.SyncDir(f.Dir))
}
