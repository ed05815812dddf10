package dumpfile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file performs the saves that Redis makes without SAVE or BGSAVE: on the schedule of the save
// setting, after FLUSHALL, and at shutdown.

const (
	// checkInterval is how often the schedule is checked.
	checkInterval = 100 * time.Millisecond
	// retryDelay is Redis's pause after a scheduled save has failed.
	retryDelay = 5 * time.Second
)

// Open starts the automatic saves, which run until Close. It must be called once, after the data
// has been loaded.
func (f *File) Open() {
	if f.Clustered {
		return
	}
	saved := f.Writes()
	if !f.Importing {
		h := readHeader(f.Path)
		// A file can be ahead of the log if a power failure has undone some writes.
		if h.node != f.ID || h.entries > saved.Entries {
			h = header{}
		}
		f.wasCurrent.Store(h.entries == saved.Entries && h.libraryRevision == saved.LibraryRevision)
		saved.Entries = h.entries
		saved.LibraryRevision = h.libraryRevision
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.saved = saved
	f.loaded = true
	go f.prepare()
	go f.followSchedule()
	go f.saveAfterFlushes()
}

// followSchedule saves whenever a save point has been reached. It also saves after a FLUSHALL in a
// transaction or a script, which does not call FlushedAll.
func (f *File) followSchedule() {
	started := time.Now()
	for timeutil.Sleep(f.ctx, checkInterval) {
		points := f.Schedule()
		if len(points) == 0 {
			continue
		}
		status := f.Status()
		age := min(time.Since(started), time.Since(status.LastOK))
		unsaved := f.Unsaved()
		isDue := func(p config.SavePoint) bool { return age > p.After && unsaved >= p.Changes }
		if status.Running || !(slices.ContainsFunc(points, isDue) || f.lacksFlush()) {
			continue
		}
		began := time.Now()
		if f.saveInTurn(f.ctx, bySchedule) != nil {
			// An export that fills the disk also delays the log, so it must not do so most of the time.
			timeutil.Sleep(f.ctx, max(retryDelay, 10*time.Since(began)))
		}
	}
}

// lacksFlush reports whether the file predates a FLUSHALL, and no save is about to follow.
func (f *File) lacksFlush() bool {
	flushes := f.Writes().Flushes
	f.mu.Lock()
	defer f.mu.Unlock()
	return flushes > f.saved.Flushes && f.flushed == nil
}

// FlushedAll starts the save that follows FLUSHALL if there is a schedule. It does not block. The
// channel is closed when that save has succeeded or failed, and immediately for a nil File.
func (f *File) FlushedAll() <-chan struct{} {
	done := make(chan struct{})
	if f == nil || len(f.Schedule()) == 0 {
		close(done)
		return done
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.flushed == nil {
		f.flushed = done
		timeutil.Signal(f.wake)
	}
	return f.flushed
}

// saveAfterFlushes performs the saves for FlushedAll. The flushes that occur during one save share
// the next.
func (f *File) saveAfterFlushes() {
	for closed := false; !closed; {
		select {
		case <-f.wake:
		case <-f.ctx.Done():
			closed = true
		}
		f.mu.Lock()
		done := f.flushed
		f.flushed = nil
		if closed {
			f.flushed = make(chan struct{}) // a later flush has nothing to wait for
			close(f.flushed)
		}
		f.mu.Unlock()
		if done != nil {
			_ = f.saveNow(f.ctx, byFlush) // as in Redis, FLUSHALL succeeds regardless; Status has the error
			close(done)
		}
	}
}

// errSuperseded cancels a background save whose result is about to be replaced.
var errSuperseded = errors.New("a newer save has begun")

// saveNow performs a save that a client or a shutdown waits for. It takes the place of a running
// background save, and gives up if the disk hangs.
func (f *File) saveNow(ctx context.Context, k kind) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		defer cancel(errHung)
		patience := f.Patience()
		for last := f.written.Load(); timeutil.Sleep(ctx, patience) && f.written.Load() > last; {
			last = f.written.Load()
		}
	}()
	f.mu.Lock()
	if s := f.running; s != nil && (s.kind == byBGSave || s.kind == bySchedule) {
		s.cancel(errSuperseded)
	}
	f.mu.Unlock()
	return f.saveInTurn(ctx, k)
}

// A finalSave describes the save before a shutdown.
type finalSave struct {
	done       bool
	overlapped bool // some requests were still running when it began
}

// SaveForShutdown leaves the current data where Redis will find it, unless Redis would not have
// kept it either after a SHUTDOWN with the given lowercase options. own is the number of client
// requests that wait for this call.
//
// If it has written the file, the clients' writes stay paused, so that the file includes every
// acknowledged write. The caller must then stop the node. After an error, the node can keep
// running. SaveForShutdown does nothing for a nil File, or while the data is still being loaded.
func (f *File) SaveForShutdown(ctx context.Context, options []string, own int64) error {
	if f == nil {
		return nil
	}
	if slices.Contains(options, "nosave") {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.final.done = true // a signal that follows the command must not save either
		return nil
	}
	if f.InMemory && len(f.Schedule()) == 0 && !slices.Contains(options, "save") {
		return nil
	}
	select {
	case f.stopping <- struct{}{}:
		defer func() { <-f.stopping }()
	case <-ctx.Done():
		return ctx.Err()
	}
	f.mu.Lock()
	isNeeded := f.loaded && !f.final.done
	f.mu.Unlock()
	if !isNeeded {
		return nil
	}
	resume, drained := f.HoldWrites(ctx, own)
	err := f.saveNow(ctx, byShutdown)
	if err != nil && !slices.Contains(options, "force") {
		resume()
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.final = finalSave{done: true, overlapped: err == nil && !drained}
	return nil
}

// CheckFinal returns an error if a slow request, such as a script, may have written after
// SaveForShutdown. It must be called after the last reply. It does nothing for a nil File.
func (f *File) CheckFinal() error {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	overlapped := f.final.overlapped
	f.mu.Unlock()
	if overlapped && f.Unsaved() > 0 {
		return fmt.Errorf("%s may lack the writes of requests that were running during the shutdown", f.Path)
	}
	return nil
}
