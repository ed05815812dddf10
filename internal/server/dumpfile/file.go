package dumpfile

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Options describes Redis's snapshot file.
type Options struct {
	FS   vfs.FS // must be backed by the operating system's file system
	Path string // absolute
	// Imported holds the [Checksum] of each file that was found at the first startup.
	Imported []string
	// InMemory means that the node has no record of its first startup, so any file that VegaDB did
	// not write counts as imported.
	InMemory bool
	// Create makes a save write the file even if it does not exist.
	Create bool
}

// Node is the node whose data a File exports.
type Node struct {
	Snapshots nodeapi.Snapshots
	Clustered bool
	Export    func(context.Context, io.Writer) error
	Applied   func() uint64 // counts the log entries that the node has applied
	Logger    *slog.Logger
}

// A File writes Redis's snapshot file after the node's own snapshots. Its methods are safe for
// concurrent use.
type File struct {
	Options
	Node
	ctx  context.Context // canceled by Close
	stop context.CancelFunc

	// Each of these semaphores has one slot, so a hung disk blocks at most two goroutines.
	checking chan struct{} // held during a check
	saving   chan struct{} // held during a save
	writing  chan struct{} // held while the temporary file is in use
	written  atomic.Int64  // total bytes written, which shows progress

	mu         sync.Mutex
	inUse      bool               // guarded by mu
	status     stats.Snapshot     // guarded by mu
	applied    uint64             // guarded by mu; the result of Applied before the last export
	cancelSave context.CancelFunc // guarded by mu; nil between saves
}

// ErrBusy is returned by Start while a save is running.
var ErrBusy = resp.Err("Background save already in progress")

// New returns a File, and warns that the file on disk is not updated automatically. The caller must
// hold the lock on the data directory.
func New(o Options, n Node) *File {
	f := &File{
		Options: o, Node: n, inUse: o.Create && !n.Clustered,
		checking: make(chan struct{}, 1), saving: make(chan struct{}, 1), writing: make(chan struct{}, 1),
	}
	f.ctx, f.stop = context.WithCancel(context.Background())
	if info, err := os.Stat(f.Path); err == nil {
		f.inUse = true
		f.status.LastOK = info.ModTime()
		// The file may come from a machine with a different clock.
		if now := time.Now(); info.ModTime().After(now) {
			f.status.LastOK = now
		}
	}
	switch {
	case f.inUse && f.Clustered:
		f.Logger.Warn("a cluster member does not update this file, so SAVE and BGSAVE fail while it "+
			"exists; change your backup jobs to use vega-client backup", "file", f.Path)
	case f.inUse:
		f.Logger.Warn("only SAVE and BGSAVE update this file, and Redis's append-only files are never "+
			"updated: a backup job that just copies the files gets old data", "file", f.Path)
	}
	return f
}

// InUse reports whether SAVE and LASTSAVE refer to the file, as of the last Check. It returns false
// for a nil File.
func (f *File) InUse() bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inUse
}

// Check updates InUse, and returns an error if the file is in use but cannot be refreshed. In that
// case it starts the node's own snapshots, which do not depend on the file. It does nothing for a
// nil File.
func (f *File) Check(ctx context.Context) error {
	if f == nil {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Second, errors.New("the disk does not respond"))
	defer cancel()
	err := f.runDetached(ctx, f.checking, f.probe)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.inUse {
		// A job may already be waiting for LASTSAVE to change, so continue from its current value.
		f.status.LastOK = f.Snapshots.Status().LastOK
	}
	f.inUse = err != errUnused
	if err == nil || !f.inUse {
		return nil
	}
	_, _ = f.Snapshots.Start() // the command fails in any case
	return f.fail(err)
}

// fail records and returns the failure of a save. The caller must hold f.mu.
func (f *File) fail(err error) error {
	f.status.LastError = err.Error()
	f.Logger.Error("cannot refresh the RDB file, so it holds old data", "file", f.Path, "err", err)
	return resp.Errf("cannot refresh %s: %s", f.Path, resp.OneLine(err.Error()))
}

// runDetached acquires slot and calls work on another goroutine. It stops waiting when ctx is done
// or the File is closed, because work may be stuck in a system call.
func (f *File) runDetached(ctx context.Context, slot chan struct{}, work func() error) error {
	result := make(chan error, 1)
	acquire := slot
	for {
		select {
		case acquire <- struct{}{}:
			acquire = nil
			go func() {
				err := work()
				<-slot
				result <- err
			}()
		case err := <-result:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-f.ctx.Done():
			return nodeapi.ErrClosed
		}
	}
}

// Write waits for any running save, whose file may lack recent writes, and then performs a new one.
func (f *File) Write(ctx context.Context) error {
	select {
	case f.saving <- struct{}{}:
		return f.save(f.begin(ctx), false)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// WriteBeforeShutdown is like Write, but gives up once nothing has been written for the duration
// patience. A failure is only logged, because it must not prevent the shutdown.
func (f *File) WriteBeforeShutdown(ctx context.Context, patience time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for last := f.written.Load(); timeutil.Sleep(ctx, patience) && f.written.Load() > last; {
			last = f.written.Load()
		}
	}()
	if f.Check(ctx) == nil && f.InUse() && f.Write(ctx) != nil {
		f.Logger.Error("shutting down without a current RDB file", "file", f.Path)
	}
}

// Start begins a save in the background, or returns ErrBusy. It does not queue the save, because a
// job would mistake the completion of the running save for the completion of its own.
func (f *File) Start() error {
	select {
	case f.saving <- struct{}{}:
		go f.save(f.begin(f.ctx), true) // Status reports the result
		return nil
	default:
		return ErrBusy
	}
}

// begin returns the context for a save, which Cancel cancels. The caller must hold f.saving.
func (f *File) begin(ctx context.Context) context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	ctx, f.cancelSave = context.WithCancel(ctx)
	return ctx
}

// save writes the node's snapshots and then the file, records the result, and releases f.saving. If
// background is true, it makes sure that LASTSAVE changes.
func (f *File) save(ctx context.Context, background bool) error {
	began := time.Now()
	snapshotErr := f.Snapshots.Write(ctx)
	if errors.Is(snapshotErr, nodeapi.ErrNotPersistent) {
		snapshotErr = nil
	}
	if background {
		// LASTSAVE counts whole seconds, and falls back to the server's start time.
		nextSecond := cmp.Or(f.Status().LastOK, began).Truncate(time.Second).Add(time.Second)
		timeutil.Sleep(ctx, min(time.Until(nextSecond), time.Second))
	}
	applied := f.Applied()
	savedAt, err := f.refresh(ctx)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.cancelSave()
	f.cancelSave = nil
	<-f.saving // under the lock, so that a client that sees the result can start the next save
	if err != nil {
		return f.fail(err)
	}
	f.applied = applied
	f.status = stats.Snapshot{
		Written: f.status.Written + 1, LastOK: savedAt, LastDurationSeconds: savedAt.Sub(began).Seconds(),
	}
	return snapshotErr
}

// Cancel cancels the running save and the node's snapshots, and reports whether there were any.
func (f *File) Cancel() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancelSave != nil {
		f.cancelSave()
	}
	return f.Snapshots.Cancel() || f.cancelSave != nil
}

// Status describes the saves of the file. It also reports a failure of the node's own snapshots.
func (f *File) Status() stats.Snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	status := f.status
	status.Running = len(f.saving) > 0
	status.LastError = cmp.Or(status.LastError, f.Snapshots.Status().LastError)
	return status
}

// Unsaved returns the number of log entries since the last save. Until the first save after
// startup, it counts all entries, because the file's contents are unknown.
func (f *File) Unsaved() uint64 {
	applied := f.Applied()
	f.mu.Lock()
	defer f.mu.Unlock()
	return applied - min(applied, f.applied)
}

// Close cancels all work, and waits up to a second for the temporary file to be removed. It does
// nothing for a nil File.
func (f *File) Close() {
	if f == nil {
		return
	}
	f.stop()
	select {
	case f.writing <- struct{}{}:
		<-f.writing
	case <-time.After(time.Second):
	}
}
