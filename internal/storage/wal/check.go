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

// Report is the result of checking a log directory.
type Report struct {
	Segments int
	Bytes    int64 // of all segments
	Batches  uint64
	Records  uint64
	// TornBytes is the number of bytes after the last complete batch. They were never acknowledged as
	// durable: a crash in the middle of a write leaves them. Open cuts them.
	TornBytes int64
	// UnsyncedBatches is the number of complete batches among those bytes. A power cut under policy
	// everysec or never may leave them behind a gap.
	UnsyncedBatches int
	// Damage is nil if the log is intact.
	Damage *CorruptError
	// Actions lists the steps that Repair has taken or, in a dry run, would take.
	Actions []string
}

// Check reads the log in dir and changes nothing. Damage is part of the report. The error is for a log that
// could not be read at all, for example because its format version is unknown.
func Check(fs vfs.FS, dir string) (Report, error) {
	rep, err := Repair(fs, dir, true)
	rep.Actions = nil
	return rep, err
}

func (w *walk) report() Report {
	rep := Report{TornBytes: w.tornBytes(), UnsyncedBatches: w.unsyncedBatches(), Damage: w.damage}
	for _, s := range slices.Concat(w.kept, w.later) {
		rep.Segments++
		rep.Bytes += s.size
		rep.Batches += s.batches
		rep.Records += s.records
	}
	return rep
}

// Repair cuts a damaged log at the damage, so that it opens again. It never deletes the part that it cuts,
// but moves it to files whose names end in ".cut". That part may contain acknowledged writes: the node has
// lost them unless an operator recovers them from these files. A dry run changes nothing. An intact log is
// left alone.
func Repair(fs vfs.FS, dir string, dryRun bool) (Report, error) {
	w, err := walkLog(fs, dir, nil, func(Record) error { return nil })
	if err != nil {
		return Report{}, err
	}
	r := &repair{walk: w, dryRun: dryRun, rep: w.report()}
	if w.damage == nil {
		return r.rep, nil
	}
	if err := r.run(); err != nil {
		return r.rep, fmt.Errorf("repair log: %w", err)
	}
	return r.rep, nil
}

type repair struct {
	*walk
	dryRun bool
	rep    Report
}

// run moves whole segments aside, from the newest back, then the damaged end of the last remaining segment.
// A crash in between leaves a log that is damaged at the same place and can be repaired again.
func (r *repair) run() error {
	for _, base := range slices.Backward(r.unread) {
		if err := r.setAside(filepath.Join(r.dir, base)); err != nil {
			return err
		}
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
	if last.batches == 0 {
		return r.setAside(last.name)
	}
	return r.cutEnd(last)
}

// asideName returns an unused name for a part that is moved aside.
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

// setAside renames a segment out of the log.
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
func (r *repair) cutEnd(s *found) error {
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
		fmt.Sprintf("overwrite them with zeros: the log then ends at offset %d", s.end))
	if r.dryRun {
		return nil
	}
	if err := copyRange(r.fs, s.name, aside, from, to); err != nil {
		return err
	}
	if err := r.fs.SyncDir(r.dir); err != nil {
		return err
	}
	return zeroRest(r.fs, s)
}

// zeroRest durably overwrites the bytes after the last usable batch of a segment with zeros.
func zeroRest(fs vfs.FS, s *found) error {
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

func copyRange(fs vfs.FS, from, to string, start, end int64) error {
	src, err := fs.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := fs.Create(to)
	if err != nil {
		return err
	}
	defer dst.Close()
	if _, err := io.Copy(dst, io.NewSectionReader(src, start, end-start)); err != nil {
		return err
	}
	return dst.Sync()
}

// Exists reports whether dir contains a segment of a log, in whatever state. After the first Open there is
// always a segment.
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

// Begin creates an empty log in dir, which must contain none. It is for a repair that leaves nothing of a
// log. The first segment has the minimum size; Open adds segments of the configured size.
func Begin(fs vfs.FS, dir string, now time.Time) error {
	there, err := Exists(fs, dir)
	if err == nil && there {
		err = errors.New("the directory already has a log")
	}
	if err != nil {
		return fmt.Errorf("begin a log in %s: %w", dir, err)
	}
	s, err := createSegment(fs, dir, 1, 2*headerBytes, now)
	if err != nil {
		return err
	}
	return s.f.Close()
}
