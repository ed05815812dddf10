package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements recovery, the part of Open that turns the segment files on disk into a log
// that is ready for appends. A read-only walk (see walk.go) first finds the end of the log.
// Anything after that point is a torn write, one that a crash interrupted before it was
// acknowledged as durable, and is erased.

// load replays the log, discards any torn write at its end, and makes the replayed records durable.
// The last step is necessary because a killed process can leave records that exist only in the page
// cache, and clients may observe those records as soon as they have been replayed.
func (l *Log) load(replay func(Record) error) error {
	o := &l.o
	if err := vfs.MkdirAllSync(o.FS, o.Dir); err != nil {
		return fmt.Errorf("create log directory: %w", err)
	}
	w, err := walkLog(*o, replay)
	if err != nil {
		return err
	}
	if w.corruption != nil {
		return w.corruption
	}
	if c := w.redundant; c != nil {
		o.Logger.Error("a log segment is corrupt, but recovery does not need it, so it is skipped and "+
			"will be deleted; check the disk", "segment", c.File, "offset", c.Offset, "reason", c.Reason)
	}
	l.skipped = w.skipped
	if err := l.discardTorn(w); err != nil {
		return fmt.Errorf("discard the incomplete end of the log: %w", err)
	}
	if len(w.kept) == 0 {
		return l.createFirstSegment()
	}
	if err := l.adopt(w); err != nil {
		return err
	}
	// The previous process may have exited after creating a segment but before syncing the
	// directory. Without this sync, a power failure could remove that segment along with everything
	// that is appended to it from now on.
	if err := o.FS.SyncDir(o.Dir); err != nil {
		return fmt.Errorf("fsync log directory: %w", err)
	}
	// Record on disk that the replayed batches are durable, so that later corruption of the last
	// one is not mistaken for a torn write.
	return l.writeSyncMark()
}

// createFirstSegment initializes a new log by creating segment 1.
func (l *Log) createFirstSegment() error {
	s, err := createSegment(l.o.FS, l.o.Dir, 1, l.o.SegmentBytes, l.o.Clock())
	if syserr.Is(err, syserr.NoSpace) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	if err != nil {
		return err
	}
	l.bypassCache(s.f)
	l.segments = []*segment{s}
	l.tailEnd = headerBytes
	return nil
}

// discardTorn erases everything after the end of the log, so that stale bytes can never be mistaken
// for new records. It starts with the newest segment and makes each step durable before taking the
// next.
func (l *Log) discardTorn(w *walk) error {
	fs := l.o.FS
	dir := l.o.Dir
	if n := w.tornBytes(); n > 0 {
		l.o.Logger.Warn("discarding the data after the log's last complete batch, which was never "+
			"acknowledged as durable",
			"segment", w.last().name, "offset", w.last().end, "bytes", n, "unsyncedBatches", w.unsyncedBatches())
	}
	for _, base := range w.leftover {
		if err := fs.Remove(filepath.Join(dir, base)); err != nil {
			return err
		}
	}
	// The log is not corrupt, so any unread segments were never used.
	for _, base := range slices.Backward(w.unread) {
		if err := l.removeDurably(filepath.Join(dir, base)); err != nil {
			return err
		}
	}
	// A prepared segment can be reused if it is still empty and large enough. Segment numbers must
	// not have gaps, so remove segments from the end until only reusable ones are left.
	unusable := func(s *diskSegment) bool { return s.rest.dirtyFrom < s.rest.dirtyTo || s.size < l.o.SegmentBytes }
	for slices.ContainsFunc(w.later, unusable) {
		newest := len(w.later) - 1
		if err := l.removeDurably(w.later[newest].name); err != nil {
			return err
		}
		w.later = w.later[:newest]
	}
	if len(w.kept) == 0 {
		return nil
	}
	return zeroRemainder(fs, w.last())
}

// adopt initializes the log from the segments that the walk found. It syncs the segments that are
// not known to be durable, and keeps open the ones that will be written to.
func (l *Log) adopt(w *walk) error {
	anyCopyOnWrite := false
	for i, found := range slices.Concat(w.kept, w.later) {
		s := &segment{
			identity: found.identity, name: found.name, capacity: found.size, zeroed: found.end,
			firstSeq: found.firstSeq, lastSeq: found.lastSeq, indexes: found.indexes,
		}
		l.segments = append(l.segments, s)
		full := i < len(w.kept)-1
		// A full segment is never written again. If a later batch confirms that it is durable, it
		// does not need to be opened at all.
		if full && s.lastSeq <= w.synced {
			continue
		}
		var err error
		s.f, err = l.o.FS.OpenReadWrite(s.name)
		if err != nil {
			return fmt.Errorf("open log segment: %w", err)
		}
		if err := s.f.Sync(); err != nil {
			return fmt.Errorf("fsync log: %w", err)
		}
		if full {
			s.close()
			continue
		}
		copyOnWrite, err := l.allocateBlocks(s, found.end)
		if err != nil {
			return err
		}
		anyCopyOnWrite = anyCopyOnWrite || copyOnWrite
		l.bypassCache(s.f)
	}
	l.tailIndex = len(w.kept) - 1
	l.tailEnd = w.last().end
	l.writtenSeq = w.next - 1
	// w.next is the number of the next batch to write. Every earlier batch was either confirmed as
	// durable or synced above.
	l.syncedSeq = w.next - 1
	l.endsInMark = w.marked
	if anyCopyOnWrite {
		return l.replaceCopyOnWrite()
	}
	return nil
}

// allocateBlocks allocates the blocks of a segment that will be written to, because a file that was
// copied may be sparse. If the disk is full, the segment is treated as ending at offset end, and
// the log starts out waiting for space. It reports whether the file is copy-on-write.
func (l *Log) allocateBlocks(s *segment, end int64) (copyOnWrite bool, err error) {
	err = s.f.Allocate(0, s.capacity)
	switch {
	case err == nil, errors.Is(err, errors.ErrUnsupported):
		return false, nil
	case errors.Is(err, vfs.ErrCopyOnWrite):
		return true, nil
	case syserr.Is(err, syserr.NoSpace):
		s.capacity = end
		l.noSpace = true
		return false, nil
	}
	return false, fmt.Errorf("prepare log: %w", err)
}
