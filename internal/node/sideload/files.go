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

// maxUnwritten limits the number of values that are waiting to be written to files. Each of them
// pins its memory, even if its key has been deleted.
const maxUnwritten = 16

// Value is a sideloaded collection: one that is too large to copy into the log, so that log entries
// refer to it by number. An entry in Group stores it under a key with a "take" op.
//
// If the value comes from an existing key, an earlier entry "lends" it, and recovery can
// reconstruct it from that key. Its file can then be written in the background. Any other value
// must be in a file before the entry that takes it is appended.
type Value struct {
	Number   uint64
	Group    uint32
	Held     *store.DetachedValue // nil after Close, or once Files owns the data
	Lent     bool                 // whether an earlier log entry lends the value
	Index    uint64               // index of the entry that takes the value, or a later index
	maxBytes int64                // Held.MaxBytes, while the value is waiting to be written
}

// Close frees a value that was not committed. It has no effect after a successful Commit.
func (v *Value) Close() {
	if v.Held != nil {
		v.Held.Close()
		v.Held = nil
	}
}

// Options configure Files.
type Options struct {
	FS      vfs.FS
	Dir     string                       // created when the first file is written
	Write   func() snapshot.WriteOptions // returns the options for writing one file
	Written func(bytes int64)            // called with the size of each new file
}

// Files manages a node's sideloaded values and their files. Its methods are safe for concurrent
// use.
type Files struct {
	Options
	// Due is signaled when there are values for Flush to write.
	Due chan struct{}

	last      atomic.Uint64 // the last number returned by Next
	unwritten atomic.Int64  // len(waiting) plus the commits in progress
	reserved  atomic.Int64  // sum of Value.maxBytes over waiting

	writing    chan struct{} // a cancelable lock, held by Flush and Close
	committing sync.Mutex
	waiting    []Value // guarded by committing
	closed     bool    // guarded by committing

	mu     sync.Mutex
	stored []Value // values that have files; guarded by mu
}

// New returns an empty Files. Its Options must be set before Replay is called.
func New() *Files { return &Files{Due: make(chan struct{}, 1), writing: make(chan struct{}, 1)} }

// Next allocates the number for a new value.
func (f *Files) Next() uint64 { return f.last.Add(1) }

// Reserved returns an upper bound on the disk space, in bytes, that the unwritten files will need.
func (f *Files) Reserved() int64 { return f.reserved.Load() }

func (f *Files) path(v *Value) string {
	return filepath.Join(f.Dir, snapshot.FileName(v.Group, v.Number))
}

// Commit performs a write that sideloads values. It first writes the files for any values that are
// not lent, and then calls submit. submit must append the entries that lend and take the values to
// the log, and set each value's Index. If submit returns an error, it must not have appended an
// entry that takes them.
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
			_ = f.FS.Remove(f.path(v)) // if this fails, the next startup removes the file
		}
	}
	return err
}

// commit calls submit and takes ownership of the values. It holds f.committing throughout, so that
// Flush cannot miss a value whose entry is already in the log.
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
			f.track(v)
		}
	}
	return nil
}

// queue takes ownership of a value and schedules its file to be written. f.committing must be held,
// except during a Replay.
func (f *Files) queue(v *Value) {
	v.maxBytes = v.Held.MaxBytes()
	f.reserved.Add(v.maxBytes)
	f.unwritten.Add(1)
	f.waiting = append(f.waiting, *v)
	v.Held = nil
	timeutil.Signal(f.Due)
}

// track frees the memory of a value whose file already exists, and starts tracking the file.
func (f *Files) track(v *Value) {
	v.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stored = append(f.stored, *v)
}

// Flush writes the outstanding files for all entries that were appended before the call.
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
		// v is still the first element, because commits only append and Flush holds f.writing.
		f.waiting = slices.Delete(f.waiting, 0, 1)
		f.committing.Unlock()
		f.track(&v)
		f.reserved.Add(-v.maxBytes)
		f.unwritten.Add(-1)
	}
	return nil
}

// write writes v's file in snapshot format.
func (f *Files) write(ctx context.Context, v *Value) error {
	if err := errors.Join(f.FS.MkdirAll(f.Dir), f.FS.SyncDir(filepath.Dir(f.Dir))); err != nil {
		return fmt.Errorf("create %s: %w", f.Dir, err)
	}
	view := v.Held.NewView()
	defer view.Close()
	info, err := snapshot.Write(ctx, f.FS, f.Dir, snapshot.Meta{Group: v.Group, Index: v.Number}, view, f.Write())
	f.Written(info.Bytes)
	return err
}

// Missing returns the path of a file that has not been released but no longer exists, or "" if there
// is none. It may block.
func (f *Files) Missing() string {
	stored := func() []Value {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.Clone(f.stored)
	}
	for _, v := range stored() {
		// Release forgets a value before it removes the file, so look at the list again.
		if _, err := f.FS.Stat(f.path(&v)); errors.Is(err, os.ErrNotExist) && slices.Contains(stored(), v) {
			return f.path(&v)
		}
	}
	return ""
}

// Release removes the files that belong to entries at or below their group's low watermark, the
// index up to which the log is no longer needed. The low watermarks must already be durable.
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
		if removeErr := f.FS.Remove(f.path(&v)); !errors.Is(removeErr, os.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}
	return err
}

// Close frees the values that have not been written yet. The next startup reconstructs them from
// the log.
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
