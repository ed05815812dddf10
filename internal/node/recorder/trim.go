package recorder

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file decides which files to delete from the change log, the history of writes that is kept
// for undo and point-in-time restore.
//
// A restore needs a base snapshot and every record between that snapshot and the target time. A
// file is therefore needed for targets up to the time of its partition's next base snapshot. For
// example, with snapshots at 10:00 and 11:00, the first snapshot and all records between the two
// are needed for targets up to 11:00, so they expire together. Files are deleted in order of that
// time, under these conditions:
//
//	file is needed for targets up to                  file is deleted
//	more than Options.Keep ago                        always
//	more than a minute ago                            when usage exceeds Options.DiskPercent
//	a later time, or the partition's newest snapshot  only when usage exceeds Capacity
//
// Only retired base snapshots are candidates, meaning those that the node no longer needs for its
// own recovery.
//
// A running undo protects its target time with a retention hold (see holds.go), which moves both
// age thresholds back to that time. The files that are needed to restore exactly that time are
// deleted last.

const (
	// minRetention is how far back undo can reach regardless of Options.DiskPercent, provided that
	// the disk has enough free space.
	minRetention = time.Minute
	// marginMs is a safety margin that allows for clock skew and for a base snapshot that contains
	// part of a later transaction.
	marginMs = 10_000
	// The change log always leaves 1/freeDivisor of the available space free.
	freeDivisor = 8
	// neededForever is the neededFile.until value for records that follow the newest base snapshot.
	neededForever = math.MaxInt64
)

// used returns the disk space occupied by record files and retired base snapshots.
func (r *Recorder) used() int64 { return r.onDisk.Load() + r.baseBytes.Load() }

// DiskBytes returns the disk space that FreeSpace could release. r may be nil.
func (r *Recorder) DiskBytes() int64 {
	if r == nil {
		return 0
	}
	return r.used()
}

// share returns the disk space, in bytes, that Options.DiskPercent allows.
func (r *Recorder) share() int64 { return r.space.Load() / 100 * int64(r.DiskPercent) }

// Capacity returns the maximum size of the change log in bytes.
func (r *Recorder) Capacity() int64 { return r.space.Load() / freeDivisor * (freeDivisor - 1) }

// measure queries the free disk space, updates the limits, and returns the new Capacity. r.trimming
// must be held, because a file that was being deleted concurrently would count as neither used nor
// free.
func (r *Recorder) measure() int64 {
	free, err := r.FS.Free(filepath.Dir(r.Dir))
	if err != nil { // some systems cannot report free space
		const guess = 10 << 30
		free = guess
	}
	// The cap on free keeps the arithmetic from overflowing.
	space := int64(min(free, math.MaxInt64/4)) + r.used()
	if r.running.Load() {
		space -= r.Reserved()
	}
	space = max(space, 0)
	r.space.Store(space)
	// Between trims, writes may use three quarters of the space that Capacity leaves free.
	r.writable.Store(space - space/freeDivisor/4 - r.baseBytes.Load())
	return r.Capacity()
}

// FreeSpace deletes files totaling the given number of bytes, to make space for the write-ahead
// log. r may be nil.
func (r *Recorder) FreeSpace(bytes int64) {
	if r == nil {
		return
	}
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.trimTo(min(r.measure(), r.used()-bytes))
}

// Expect announces that the node is about to write a snapshot of the given size, and deletes old
// files if the snapshot would not fit otherwise. r may be nil.
func (r *Recorder) Expect(bytes int64) {
	if r != nil && r.running.Load() {
		r.trimFor(max(bytes-r.Reserved(), 0))
	}
}

// trimFor deletes old files if necessary, so that the given number of additional bytes fits within
// Capacity.
func (r *Recorder) trimFor(bytes int64) {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	if maxBytes := r.measure() - bytes; r.used() > maxBytes {
		r.trimTo(maxBytes)
	}
}

// trim deletes files that have expired or that exceed the space limits.
func (r *Recorder) trim() {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.trimTo(r.measure())
}

// trimTo is like trim, but uses maxBytes as the limit instead of Capacity. r.trimming must be held.
func (r *Recorder) trimTo(maxBytes int64) {
	defer r.measure()
	expired := min(r.cutoff(r.Keep), r.Ago(r.Keep)) - marginMs // a clock jump must not expire any files
	lastMinute := min(r.cutoff(minRetention), r.Ago(minRetention)) - marginMs
	// Delete each file if usage exceeds the limit that applies to it, following the table at the
	// top of this file. A limit of 0 deletes it unconditionally.
	for _, old := range r.inDeletionOrder() {
		limit := maxBytes
		switch {
		case old.until < expired && r.running.Load():
			limit = 0
		case old.until < lastMinute && !old.inLog:
			limit = min(maxBytes, r.share())
		}
		if r.used() <= limit {
			continue
		}
		if old.file == nil {
			_ = r.removeBase(old.base) // removeBase logs the error
		} else {
			old.track.removeOld(old.file)
		}
		timeutil.Signal(r.due) // make Run refresh Spans
	}
}

// neededFile is a candidate for deletion: either a track's record file or, if file is nil, a
// retired base snapshot.
type neededFile struct {
	track *Track
	file  *file
	base  baseSnapshot
	// The file is needed to restore targets between the log times from and until.
	from, until int64
	// inLog is set if at most the newest snapshot follows the file, which means that the
	// write-ahead log also contains its writes.
	inLog bool
	held  int // 0 if no hold needs the file
}

// Values of neededFile.held.
const (
	heldByMargin = iota + 1 // the file is within marginMs of a hold
	heldExactly
)

// inDeletionOrder returns all record files and retired base snapshots in the order in which they
// should be deleted.
func (r *Recorder) inDeletionOrder() (files []neededFile) {
	bases := map[int][]baseSnapshot{}
	for _, b := range r.baseSnapshots() {
		bases[b.Partition] = append(bases[b.Partition], b)
	}
	for _, t := range r.allTracks() {
		files = append(files, t.neededFiles(bases[t.partition])...)
	}
	for _, h := range r.Holds() {
		for i := range files {
			f := &files[i]
			if f.from <= h.Time && f.until >= h.Time {
				f.held = heldExactly
			} else if f.from <= h.Time+marginMs && f.until >= h.Time-marginMs {
				f.held = max(f.held, heldByMargin)
			}
		}
	}
	slices.SortStableFunc(files, func(a, b neededFile) int {
		return cmp.Or(cmp.Compare(a.held, b.held), cmp.Compare(a.until, b.until))
	})
	return files
}

// neededFiles returns the track's retired base snapshots followed by its record files, each oldest
// first, along with the period for which they are needed.
func (t *Track) neededFiles(bases []baseSnapshot) (files []neededFile) {
	end := int64(neededForever)
	// A removed replica gets no further snapshots, so its files are needed only up to the time of
	// its last record or snapshot.
	if removed := t.r.Removed; removed != nil && removed(t.partition) {
		t.mu.Lock()
		end = t.newest.time
		t.mu.Unlock()
		for _, b := range bases {
			end = max(end, b.Time)
		}
	}
	// add appends f, which is needed until the first base snapshot at or after the index next.
	add := func(f neededFile, next uint64) {
		laterBases := 0
		f.until = end
		for _, b := range bases {
			if b.Index >= next {
				f.until = min(f.until, b.Time) // use the minimum, in case the clock went backward
				laterBases++
			}
		}
		f.inLog = laterBases <= 1 && end == neededForever
		files = append(files, f)
	}
	for _, b := range bases {
		if b.retired {
			add(neededFile{base: b, from: b.Time}, b.Index+1)
		}
	}
	t.io.Lock()
	defer t.io.Unlock()
	var from int64
	for _, f := range t.files {
		add(neededFile{track: t, file: f, from: from}, f.last)
		from = f.time
	}
	return files
}

// removeOld deletes f unless it has already been removed from the track.
func (t *Track) removeOld(f *file) {
	t.io.Lock()
	defer t.io.Unlock()
	if !slices.Contains(t.files, f) {
		return
	}
	if err := t.remove(f); err != nil {
		t.r.Logger.Warn("cannot delete an old change log file", "err", err)
	}
}
