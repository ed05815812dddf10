package wal

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements the offline operations on a log that is not open. Check and Repair back the
// "vega-server check" and "vega-server repair" commands. Both start with a walk, the read-only pass
// that Open also uses to find the last usable batch (a run of records that is checksummed as a
// unit).

// Report is the result of checking a log directory.
type Report struct {
	Segments int
	Bytes    int64 // total size of all segments
	Batches  uint64
	Records  uint64
	// TornBytes is the number of bytes after the last complete batch. They are left by a crash
	// during a write and were never acknowledged as durable, so Open discards them.
	TornBytes int64
	// UnsyncedBatches is the number of complete batches within the torn bytes. Under policy
	// EverySec or Never, a power failure can lose one batch but preserve later ones.
	UnsyncedBatches int
	// Corruption describes where the log is corrupt. It is nil if the needed part is intact.
	Corruption *CorruptError
	// Redundant describes corruption in a segment that Open does not need, if there is any.
	Redundant *CorruptError
	// Actions lists the steps that Repair took or, in a dry run, would take.
	Actions []string
}

// Check verifies the log in dir without modifying it. Corruption is described in the report rather
// than returned as an error. Check returns an error only if the log cannot be read at all, for
// example because its format version is unknown.
func Check(fs vfs.FS, dir string) (Report, error) {
	rep, err := Repair(fs, dir, Extent{}, true)
	rep.Actions = nil
	return rep, err
}

// report summarizes the walk. The totals exclude the segments that could not be read.
func (w *walk) report() Report {
	rep := Report{TornBytes: w.tornBytes(), UnsyncedBatches: w.unsyncedBatches()}
	rep.Corruption = w.corruption
	rep.Redundant = w.redundant
	for _, s := range slices.Concat(w.kept, w.later) {
		rep.Segments++
		rep.Bytes += s.size
		rep.Batches += s.batches
		rep.Records += s.records
	}
	return rep
}

// Repair shortens a corrupt log to the part before the corruption, so that it can be opened again.
// It never deletes the rest, but moves it to files whose names end in ".cut". Those files may
// contain acknowledged writes, which are lost to the node unless an operator recovers them. Corrupt
// segments outside the needed extent e are moved aside in the same way, without any loss. Repair does
// not modify an intact log, and does not modify anything if dryRun is set.
func Repair(fs vfs.FS, dir string, e Extent, dryRun bool) (Report, error) {
	w, err := walkLog(Options{FS: fs, Dir: dir, Extent: e}, func(Record) error { return nil })
	if err != nil {
		return Report{}, err
	}
	r := &repair{walk: w, dryRun: dryRun, rep: w.report()}
	if err := r.run(); err != nil {
		return r.rep, fmt.Errorf("repair log: %w", err)
	}
	return r.rep, nil
}

// A repair holds the state of one call to Repair.
type repair struct {
	*walk
	dryRun bool
	rep    Report
}

// run moves aside the skipped segments, then the segments after the corruption, newest first, and
// finally the corrupt end of the last remaining segment.
// Because of this order, a crash partway through leaves a log that is still
// corrupt at the same place and can be repaired again.
func (r *repair) run() error {
	for _, number := range r.skipped {
		if err := r.setAside(segmentName(r.dir, number)); err != nil {
			return err
		}
	}
	for _, base := range slices.Backward(r.unread) {
		if err := r.setAside(filepath.Join(r.dir, base)); err != nil {
			return err
		}
	}
	if r.corruption == nil {
		return nil
	}
	for _, s := range slices.Backward(r.later) {
		if err := r.setAside(s.name); err != nil {
			return err
		}
	}
	if len(r.kept) == 0 {
		return nil
	}
	last := r.last()
	// Nothing in this segment is usable, so move the whole file aside instead of copying its end.
	if last.batches == 0 {
		return r.setAside(last.name)
	}
	return r.cutEnd(last)
}

// asideName returns an unused file name for data that is being moved out of the log.
func (r *repair) asideName(name string) (string, error) {
	for i := 0; ; i++ {
		aside := name + cutSuffix
		if i > 0 {
			aside = fmt.Sprintf("%s.%d%s", name, i, cutSuffix)
		}
		_, err := r.fs.Stat(aside)
		if isNotExist(err) {
			return aside, nil
		}
		if err != nil {
			return "", err
		}
	}
}

// setAside renames a segment so that it is no longer part of the log.
func (r *repair) setAside(name string) error {
	aside, err := r.asideName(name)
	if err != nil {
		return err
	}
	r.rep.Actions = append(r.rep.Actions, fmt.Sprintf("rename %s to %s", name, filepath.Base(aside)))
	if r.dryRun {
		return nil
	}
	if err := r.fs.Rename(name, aside); err != nil {
		return err
	}
	return r.fs.SyncDir(r.dir)
}

// cutEnd copies the bytes after the last usable batch to a separate file and overwrites them with zeros.
func (r *repair) cutEnd(s *diskSegment) error {
	from := s.rest.dirtyFrom
	to := s.rest.dirtyTo
	if from == to {
		return nil
	}
	aside, err := r.asideName(fmt.Sprintf("%s.%d", s.name, from))
	if err != nil {
		return err
	}
	r.rep.Actions = append(r.rep.Actions,
		fmt.Sprintf("copy bytes %d to %d of %s to %s", from, to, s.name, filepath.Base(aside)),
		fmt.Sprintf("overwrite them with zeros, so that the log ends at offset %d", s.end))
	if r.dryRun {
		return nil
	}
	if err := copyRange(r.fs, s.name, aside, from, to); err != nil {
		return err
	}
	if err := r.fs.SyncDir(r.dir); err != nil {
		return err
	}
	return zeroRemainder(r.fs, s)
}

// zeroRemainder overwrites the bytes after a segment's last usable batch with zeros and syncs the
// file.
func zeroRemainder(fs vfs.FS, s *diskSegment) error {
	if s.rest.dirtyFrom == s.rest.dirtyTo {
		return nil
	}
	f, err := fs.OpenReadWrite(s.name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := writeZeros(f, s.rest.dirtyFrom, s.rest.dirtyTo, make([]byte, zeroChunkBytes)); err != nil {
		return err
	}
	return f.Sync()
}

// copyRange copies the bytes [start, end) of the file srcName to a new file, dstName, and syncs the
// copy.
func copyRange(fs vfs.FS, srcName, dstName string, start, end int64) error {
	src, err := fs.Open(srcName)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := fs.Create(dstName)
	if err != nil {
		return err
	}
	defer dst.Close()
	if _, err := io.Copy(dst, io.NewSectionReader(src, start, end-start)); err != nil {
		return err
	}
	return dst.Sync()
}

// Exists reports whether dir contains a log segment, valid or not. A log that has been opened at
// least once always contains a segment.
func Exists(fs vfs.FS, dir string) (bool, error) {
	names, err := fs.List(dir)
	if err != nil && !isNotExist(err) {
		return false, fmt.Errorf("list log: %w", err)
	}
	return slices.ContainsFunc(names, func(base string) bool {
		_, ok := segmentNumber(base)
		return ok
	}), nil
}

// Begin creates an empty log in dir, which must not already contain a log. It is used when a repair
// has moved every segment aside. The first segment has the minimum size, and Open later adds
// segments of the configured size.
func Begin(fs vfs.FS, dir string, now time.Time) error {
	found, err := Exists(fs, dir)
	if err == nil && found {
		err = errors.New("the directory already contains a log")
	}
	if err != nil {
		return fmt.Errorf("create log in %s: %w", dir, err)
	}
	// Create segment number 1, with space for the header and one more block.
	s, err := createSegment(fs, dir, 1, 2*headerBytes, now)
	if err != nil {
		return err
	}
	return s.f.Close()
}
