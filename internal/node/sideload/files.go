package sideload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// maxUnwritten limits the values that wait for their files. Each keeps its nodes in memory, also if
// its key is deleted.
const maxUnwritten = 16

// Value is a collection that an entry of a group takes.
type Value struct {
	Number uint64
	Group  uint32
	Held   *store.DetachedValue // nil: closed, or Files has taken it over
	Lent   bool                 // an earlier entry of the log lends it
	Index  uint64               // index of the entry that takes it, or a later one
	bound  int64                // Held.MaxBytes, while the value waits for its file
}

// Close frees a value that was not committed. After Commit has succeeded, it does nothing.
func (v *Value) Close() {
	if v.Held != nil {
		v.Held.Close()
		v.Held = nil
	}
}

// Options configure Files.
type Options struct {
	FS      vfs.FS
	Dir     string                       // is created with the first file
	Write   func() snapshot.WriteOptions // for one file
	Written func(bytes int64)            // is called for each new file
}

// Files are the sideloaded values of a node. Its methods are safe for concurrent use.
type Files struct {
	Options
	// Due has a message if Flush has work to do.
	Due chan struct{}

	last      atomic.Uint64 // the last number that Next has returned
	unwritten atomic.Int64  // values in waiting, and commits in progress
	reserved  atomic.Int64  // sum of their bounds

	writing    chan struct{} // a lock; held by Flush
	committing sync.Mutex
	waiting    []Value // guarded by committing
	closed     bool    // guarded by committing

	mu     sync.Mutex
	stored []Value // values with files; guarded by mu
}

// New returns Files without values. Set its Options before a Replay.
func New() *Files { return &Files{Due: make(chan struct{}, 1), writing: make(chan struct{}, 1)} }

// Next returns the number for a new value.
func (f *Files) Next() uint64 { return f.last.Add(1) }

// Reserved returns how many bytes the missing files take at most.
func (f *Files) Reserved() int64 { return f.reserved.Load() }

func (f *Files) path(v *Value) string {
	return filepath.Join(f.Dir, snapshot.FileName(v.Group, v.Number))
}

// Commit calls submit, which appends the entries that lend and take the values to the log, and sets
// their Index. If submit returns an error, no entry takes them.
func (f *Files) Commit(ctx context.Context, values []*Value, submit func() error) (err error) {
	if f.unwritten.Load() >= maxUnwritten {
		err = f.Flush(ctx)
	}
	for _, v := range values {
		if !v.Lent && err == nil {
			err = f.write(ctx, v)
		}
	}
	if err == nil {
		err = f.commit(values, submit)
	}
	for _, v := range values {
		if !v.Lent && err != nil {
			_ = f.FS.Remove(f.path(v)) // or the next start removes it
		}
	}
	return err
}

func (f *Files) commit(values []*Value, submit func() error) error {
	f.committing.Lock()
	defer f.committing.Unlock()
	f.unwritten.Add(1)
	defer f.unwritten.Add(-1)
	if err := submit(); err != nil {
		return err
	}
	for _, v := range values {
		if v.Lent {
			f.queue(v)
		} else {
			f.keep(v)
		}
	}
	return nil
}

// queue takes over a value that needs a file. committing is held, or a Replay calls it.
func (f *Files) queue(v *Value) {
	v.bound = v.Held.MaxBytes()
	f.reserved.Add(v.bound)
	f.unwritten.Add(1)
	f.waiting = append(f.waiting, *v)
	v.Held = nil
	timeutil.Signal(f.Due)
}

// keep frees a value that has a file, and remembers the file.
func (f *Files) keep(v *Value) {
	v.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stored = append(f.stored, *v)
}

// Flush writes the missing files of all entries that were appended before the call.
func (f *Files) Flush(ctx context.Context) error {
	select {
	case f.writing <- struct{}{}:
		defer func() { <-f.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	f.committing.Lock()
	waiting := slices.Clone(f.waiting)
	closed := f.closed
	f.committing.Unlock()
	if closed {
		return os.ErrClosed
	}
	for _, v := range waiting {
		if err := f.write(ctx, &v); err != nil {
			return err
		}
		f.committing.Lock()
		f.waiting = slices.Delete(f.waiting, 0, 1)
		f.committing.Unlock()
		f.keep(&v)
		f.reserved.Add(-v.bound)
		f.unwritten.Add(-1)
	}
	return nil
}

func (f *Files) write(ctx context.Context, v *Value) error {
	if err := errors.Join(f.FS.MkdirAll(f.Dir), f.FS.SyncDir(filepath.Dir(f.Dir))); err != nil {
		return fmt.Errorf("create %s: %w", f.Dir, err)
	}
	img := v.Held.NewView()
	defer img.Close()
	info, err := snapshot.Write(ctx, f.FS, f.Dir, snapshot.Meta{Group: v.Group, Index: v.Number}, img, f.Write())
	f.Written(info.Bytes)
	return err
}

// Release removes the files of the entries up to each group's low watermark, which must be durable.
func (f *Files) Release(lowWatermarks map[uint32]uint64) (err error) {
	var obsolete []Value
	f.mu.Lock()
	f.stored = slices.DeleteFunc(f.stored, func(v Value) bool {
		if v.Index > lowWatermarks[v.Group] {
			return false
		}
		obsolete = append(obsolete, v)
		return true
	})
	f.mu.Unlock()
	for _, v := range obsolete {
		if failed := f.FS.Remove(f.path(&v)); !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// Close frees the values without files. The next start finds them in the log.
func (f *Files) Close() {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	f.committing.Lock()
	defer f.committing.Unlock()
	for i := range f.waiting {
		f.waiting[i].Close()
	}
	f.waiting = nil
	f.closed = true
}
