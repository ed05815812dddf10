package dumpfile

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Options describes Redis's snapshot file.
type Options struct {
	FS   vfs.FS // must be backed by the operating system's file system
	Path string // absolute
	// AppendFile and AppendDir are the absolute paths of Redis's single append-only file, and of
	// its directory for an append-only file in several parts.
	AppendFile, AppendDir string
	// Last is the record that the data directory had at startup. It is nil if the directory is new,
	// if only releases up to 0.6.0 have saved the file, or if the record is corrupt.
	Last *LastSave
	// NewDataDir means that no server has used the data directory before.
	NewDataDir bool
	// Imported holds the [Checksum] of each file that was found at the first startup.
	Imported []string
	// InMemory means that the node has no record of its first startup, so any file that VegaDB did
	// not write counts as imported.
	InMemory bool
	// Importing means that this startup loads the data from the file.
	Importing bool
	// OnCreate, if not nil, receives the File when the node creates it.
	OnCreate func(*File)
}

// Node is the node whose data a File exports.
type Node struct {
	ID        string
	Cluster   string               // ID of the node's cluster
	Store     func(LastSave) error // durably replaces the data directory's record
	Snapshots nodeapi.Snapshots
	Clustered bool
	Export    func(context.Context, *rdb.Writer) error
	Writes    func() Writes
	Schedule  func() []config.SavePoint
	// Patience returns how long a save that clients or a shutdown wait for may write nothing.
	Patience func() time.Duration
	// HoldWrites is server.Server.HoldWrites.
	HoldWrites func(ctx context.Context, own int64) (resume func(), drained bool)
	Logger     *slog.Logger
}

// Writes counts a node's writes so far.
type Writes struct {
	Entries uint64 // applied log entries, including the entries before a restart
	Extra   uint64 // store.Table.ExtraChanges, since startup
	Flushes uint64 // store.Table.FlushAlls, since startup

	// Function libraries are stored outside the partitions, so Entries does not cover them.
	LibraryChanges  uint64 // since startup
	LibraryRevision uint64 // identifies the current libraries, even after a restart
}

// A File keeps Redis's snapshot file up to date. Its methods are safe for concurrent use.
type File struct {
	Options
	Node
	ctx  context.Context // canceled by Close
	stop context.CancelFunc

	// Each of these semaphores has one slot, so a hung disk blocks at most two goroutines.
	checking chan struct{} // held during a check
	saving   chan struct{} // held during a save
	writing  chan struct{} // held while the temporary file is in use
	stopping chan struct{} // held during SaveForShutdown
	written  atomic.Int64  // total bytes written, which shows progress
	wake     chan struct{} // signaled by FlushedAll; capacity 1

	last       *LastSave   // guarded by writing; initially Options.Last
	wasCurrent atomic.Bool // set by Open; whether the file included all writes at startup

	mu      sync.Mutex
	inUse   bool           // guarded by mu
	loaded  bool           // guarded by mu; set by Open
	status  stats.Snapshot // guarded by mu
	saved   Writes         // guarded by mu; the writes that the file is known to include
	running *save          // guarded by mu; nil between saves
	flushed chan struct{}  // guarded by mu; see FlushedAll; nil unless a flush waits for its save
	final   finalSave      // guarded by mu
}

// A save is one attempt to replace the file.
type save struct {
	kind
	ctx    context.Context
	cancel context.CancelCauseFunc
	began  time.Time
}

// A kind tells who has asked for a save.
type kind int

const (
	bySave     kind = iota // SAVE
	byBGSave               // BGSAVE
	bySchedule             // the save setting
	byFlush                // FLUSHALL
	byShutdown             // SHUTDOWN or a signal
)

var errHung = errors.New("the disk does not respond")

// ErrBusy is returned by Start while a save is running.
var ErrBusy = resp.Err("Background save already in progress")

// New returns a File. The caller must hold the lock on the data directory, and call Open once the
// data has been loaded.
func New(o Options, n Node) *File {
	slot := func() chan struct{} { return make(chan struct{}, 1) }
	f := &File{
		Options: o, Node: n, inUse: !n.Clustered, last: o.Last,
		checking: slot(), saving: slot(), writing: slot(), stopping: slot(), wake: slot(),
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
	if f.inUse && f.Clustered {
		f.status.LastError = errClustered.Error()
		f.Logger.Warn("a cluster member does not update this file, so SAVE and BGSAVE fail while it "+
			"exists; change your backup jobs to use vega-client backup", "file", f.Path)
	}
	if f.NewDataDir && !f.Clustered {
		_ = f.record(LastSave{Origin: rdb.Origin{Cluster: f.Cluster}, Node: f.ID}) // the first save tries again
	}
	if o.OnCreate != nil {
		o.OnCreate(f)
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
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Second, errHung)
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
	f.Logger.Error("cannot refresh the RDB file, so Redis may find old data", "file", f.Path, "err", err)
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
func (f *File) Write(ctx context.Context) error { return f.saveInTurn(ctx, bySave) }

// saveInTurn waits for any running save, and then performs a new one.
func (f *File) saveInTurn(ctx context.Context, k kind) error {
	select {
	case f.saving <- struct{}{}:
		return f.perform(f.begin(ctx, k))
	case <-ctx.Done():
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.fail(context.Cause(ctx))
	}
}

// Start begins a save in the background, or returns ErrBusy. It does not queue the save, because a
// job would mistake the completion of the running save for the completion of its own.
func (f *File) Start() error {
	select {
	case f.saving <- struct{}{}:
		go f.perform(f.begin(f.ctx, byBGSave)) // Status reports the result
		return nil
	default:
		return ErrBusy
	}
}

// begin registers a save, so that it can be canceled. The caller must hold f.saving.
func (f *File) begin(ctx context.Context, k kind) *save {
	s := &save{kind: k, began: time.Now()}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = s
	return s
}

// perform writes the file, records the result, and releases f.saving.
func (f *File) perform(s *save) error {
	var snapshotErr error
	if s.kind == bySave || s.kind == byBGSave {
		snapshotErr = f.Snapshots.Write(s.ctx)
	}
	if errors.Is(snapshotErr, nodeapi.ErrNotPersistent) {
		snapshotErr = nil
	}
	if s.kind == byBGSave {
		// LASTSAVE must change. It counts whole seconds, and falls back to the server's start time.
		nextSecond := cmp.Or(f.Status().LastOK, s.began).Truncate(time.Second).Add(time.Second)
		timeutil.Sleep(s.ctx, min(time.Until(nextSecond), time.Second))
	}
	writes := f.Writes()
	savedAt, err := f.refresh(s, writes)

	f.mu.Lock()
	defer f.mu.Unlock()
	s.cancel(nil)
	f.running = nil
	<-f.saving // under the lock, so that a client that sees the result can start the next save
	switch {
	case err != nil && context.Cause(s.ctx) == errSuperseded:
		return nil
	case err != nil:
		return f.fail(err)
	}
	f.saved = writes
	f.status = stats.Snapshot{
		Written: f.status.Written + 1, LastOK: savedAt, LastDurationSeconds: savedAt.Sub(s.began).Seconds(),
	}
	return snapshotErr
}

// Cancel cancels the running save and the node's snapshots, and reports whether there were any.
func (f *File) Cancel() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.running != nil {
		f.running.cancel(nil)
	}
	return f.Snapshots.Cancel() || f.running != nil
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

// RunningSeconds returns the age of the running save. It returns -1 if there is none, or if f is
// nil.
func (f *File) RunningSeconds() int64 {
	if f == nil {
		return -1
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.running == nil {
		return -1
	}
	return int64(time.Since(f.running.began).Seconds())
}

// Unsaved returns the number of changes that the file may lack. Like Redis, it counts each key and
// element that a write changes, and each change to the function libraries. It also counts the writes
// that change nothing.
func (f *File) Unsaved() uint64 {
	now := f.Writes()
	f.mu.Lock()
	defer f.mu.Unlock()
	libraries := now.LibraryChanges - min(now.LibraryChanges, f.saved.LibraryChanges)
	if libraries == 0 && now.LibraryRevision != f.saved.LibraryRevision {
		libraries = 1 // they changed before the restart, or the change is not counted yet
	}
	entries := now.Entries - min(now.Entries, f.saved.Entries)
	if entries == 0 {
		return libraries // a write that was rolled back may have added to Extra
	}
	return libraries + entries + now.Extra - min(now.Extra, f.saved.Extra)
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
