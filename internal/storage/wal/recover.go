package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// load reads the log, cuts its incomplete end, and makes the records that it read durable. The last step is
// needed because a killed process leaves data that only the operating system's cache holds, and clients may
// see this data from now on.
func (l *Log) load(replay func(Record) error) error {
	o := &l.o
	if err := vfs.MkdirAllSync(o.FS, o.Dir); err != nil {
		return fmt.Errorf("make log directory: %w", err)
	}
	w, err := walkLog(o.FS, o.Dir, o.ReserveMemory, replay)
	if err != nil {
		return err
	}
	if w.damage != nil {
		return w.damage
	}
	if err := l.cut(w); err != nil {
		return fmt.Errorf("cut the incomplete end of the log: %w", err)
	}
	if len(w.kept) == 0 {
		return l.begin()
	}
	if err := l.adopt(w); err != nil {
		return err
	}
	// A process that ended between these two steps may have created a segment without syncing the
	// directory. Without this sync, the next power cut could remove the segment, with everything appended
	// to it from now on.
	if err := o.FS.SyncDir(o.Dir); err != nil {
		return fmt.Errorf("fsync log directory: %w", err)
	}
	return l.mark()
}

// begin makes the first segment.
func (l *Log) begin() error {
	s, err := createSegment(l.o.FS, l.o.Dir, 1, l.o.SegmentBytes, l.o.Clock())
	if isNoSpace(err) {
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

// cut removes everything after the end of the log, from the newest segment back, so that old bytes can
// never be mistaken for new records. Each step is durable before the next.
func (l *Log) cut(w *walk) error {
	fs := l.o.FS
	dir := l.o.Dir
	if n := w.tornBytes(); n > 0 {
		l.o.Logger.Warn("cutting the log after its last complete batch: what follows was never acknowledged as durable",
			"segment", w.last().name, "offset", w.last().end, "bytes", n, "unsyncedBatches", w.unsyncedBatches())
	}
	for _, base := range w.leftover {
		if err := fs.Remove(filepath.Join(dir, base)); err != nil {
			return err
		}
	}
	// A prepared segment is used as it is if nothing was written to it and it is large enough.
	unusable := func(s *found) bool { return s.rest.dirtyFrom < s.rest.dirtyTo || s.size < l.o.SegmentBytes }
	for slices.ContainsFunc(w.later, unusable) {
		newest := len(w.later) - 1
		if err := fs.Remove(w.later[newest].name); err != nil {
			return err
		}
		if err := fs.SyncDir(dir); err != nil {
			return err
		}
		w.later = w.later[:newest]
	}
	if len(w.kept) == 0 {
		return nil
	}
	return zeroRest(fs, w.last())
}

// adopt takes over the segments that the walk has found.
func (l *Log) adopt(w *walk) error {
	for i, found := range slices.Concat(w.kept, w.later) {
		s := &segment{
			identity: found.identity, name: found.name, capacity: found.size, zeroed: found.end,
			firstSeq: found.firstSeq, lastSeq: found.lastSeq, indexes: found.indexes,
		}
		l.segments = append(l.segments, s)
		full := i < len(w.kept)-1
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
		if err := l.reserve(s, found.end); err != nil {
			return err
		}
		l.bypassCache(s.f)
	}
	l.tailAt = len(w.kept) - 1
	l.tailEnd = w.last().end
	l.writtenSeq = w.next - 1
	l.syncedSeq = w.next - 1
	l.marked = w.marked
	return nil
}

// reserve allocates the blocks of a segment that will be written to, because a copied file may have holes.
// If the disk is full, the segment counts as full, and the log waits for space from the start.
func (l *Log) reserve(s *segment, end int64) error {
	err := s.f.Allocate(0, s.capacity)
	switch {
	case err == nil, errors.Is(err, errors.ErrUnsupported):
		return nil
	case isNoSpace(err):
		s.capacity = end
		l.noSpace = true
		return nil
	}
	return fmt.Errorf("prepare log: %w", err)
}
