package recorder

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A restore needs a base snapshot and all records from there to its target. So a file is needed until the time
// of the next base snapshot of its partition, and files are deleted in the order of these times:
//
//	needed until                                      deleted
//	more than Options.Keep ago                        always
//	more than a minute ago                            above the share of Options.DiskPercent
//	later, or until the partition's newest snapshot   only above Capacity
//
// A hold moves both limits back to its time. The files for exactly that time go last.

const (
	// recent is how far back undo reaches on any disk with enough free space.
	recent = time.Minute
	// marginMs allows for clocks that differ, and for a base snapshot with a part of a later transaction.
	marginMs = 10_000
	// freePart is the part of the space that the change log leaves free.
	freePart = 8
	// always is the time until which the records after the newest base snapshot are needed.
	always = math.MaxInt64
)

// used returns the bytes of the files and the retired base snapshots.
func (r *Recorder) used() int64 { return r.onDisk.Load() + r.baseBytes.Load() }

// share returns the bytes that Options.DiskPercent allows.
func (r *Recorder) share() int64 { return r.space.Load() / 100 * int64(r.DiskPercent) }

// Capacity returns the most bytes that the change log may have.
func (r *Recorder) Capacity() int64 { return r.space.Load() / freePart * (freePart - 1) }

// measure looks at the disk, and returns the new Capacity. r.trimming is held: a file that is being deleted
// would count neither as used nor as free.
func (r *Recorder) measure() int64 {
	free, err := r.FS.Free(filepath.Dir(r.Dir))
	if err != nil { // some systems cannot tell
		const guess = 10 << 30
		free = guess
	}
	space := int64(min(free, math.MaxInt64/4)) + r.used()
	if r.running.Load() {
		space -= r.Reserved()
	}
	space = max(space, 0)
	r.space.Store(space)
	r.writable.Store(space - space/freePart/4 - r.baseBytes.Load())
	return r.Capacity()
}

// FreeSpace deletes files of the given total size, because the log needs the space. r may be nil.
func (r *Recorder) FreeSpace(bytes int64) {
	if r == nil {
		return
	}
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.trimTo(min(r.measure(), r.used()-bytes))
}

// Expect deletes old files if the disk has no space for a snapshot of that size, which the node writes next. r
// may be nil.
func (r *Recorder) Expect(bytes int64) {
	if r != nil && r.running.Load() {
		r.trimFor(max(bytes-r.Reserved(), 0))
	}
}

// trimFor trims unless the given number of additional bytes fit into Capacity.
func (r *Recorder) trimFor(bytes int64) {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	if most := r.measure() - bytes; r.used() > most {
		r.trimTo(most)
	}
}

// trim deletes the files that are too old, or exceed the limit.
func (r *Recorder) trim() {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.trimTo(r.measure())
}

// trimTo is trim with a limit in bytes instead of Capacity. r.trimming is held.
func (r *Recorder) trimTo(most int64) {
	defer r.measure()
	expired := min(r.cutoff(r.Keep), r.Ago(r.Keep)) - marginMs // a jump of the clock must delete nothing
	lastMinute := min(r.cutoff(recent), r.Ago(recent)) - marginMs
	for _, old := range r.inDeletionOrder() {
		limit := most
		switch {
		case old.until < expired && r.running.Load():
			limit = 0
		case old.until < lastMinute && !old.inLog:
			limit = min(most, r.share())
		}
		if r.used() <= limit {
			continue
		}
		if old.file == nil {
			_ = r.removeBase(old.base) // it has logged the error
		} else {
			old.track.removeOld(old.file)
		}
		timeutil.Signal(r.due) // so that Spans no longer claims it
	}
}

// neededFile is a file of a track, or else a retired base snapshot.
type neededFile struct {
	track *Track
	file  *file
	base  baseSnapshot
	// It is needed for the targets between these log times.
	from, until int64
	inLog       bool // no snapshot but the newest follows it, so the log has its writes, too
	held        int  // 0: no hold needs it
}

// Values of neededFile.held.
const (
	heldInCase = iota + 1 // it is within marginMs of a hold
	heldForCertain
)

// inDeletionOrder returns all files in the order in which they are deleted.
func (r *Recorder) inDeletionOrder() (all []neededFile) {
	bases := map[int][]baseSnapshot{}
	for _, b := range r.baseSnapshots() {
		bases[b.Partition] = append(bases[b.Partition], b)
	}
	for _, t := range r.all() {
		all = append(all, t.needs(bases[t.partition])...)
	}
	for _, h := range r.Holds() {
		for i := range all {
			f := &all[i]
			if f.from <= h.Time && f.until >= h.Time {
				f.held = heldForCertain
			} else if f.from <= h.Time+marginMs && f.until >= h.Time-marginMs {
				f.held = max(f.held, heldInCase)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b neededFile) int {
		return cmp.Or(cmp.Compare(a.held, b.held), cmp.Compare(a.until, b.until))
	})
	return all
}

// needs returns the retired base snapshots of a track and then its files, each oldest first.
func (t *Track) needs(bases []baseSnapshot) (all []neededFile) {
	end := int64(always)
	if removed := t.r.Removed; removed != nil && removed(t.partition) {
		t.mu.Lock()
		end = t.newest.time
		t.mu.Unlock()
		for _, b := range bases {
			end = max(end, b.Time)
		}
	}
	add := func(f neededFile, next uint64) {
		later := 0
		f.until = end
		for _, b := range bases {
			if b.Index >= next {
				f.until = min(f.until, b.Time) // a clock may have gone back
				later++
			}
		}
		f.inLog = later <= 1 && end == always
		all = append(all, f)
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
	return all
}

// removeOld deletes a file, unless it is gone.
func (t *Track) removeOld(f *file) {
	t.io.Lock()
	defer t.io.Unlock()
	if !slices.Contains(t.files, f) {
		return
	}
	if err := t.remove(f); err != nil {
		t.r.Logger.Warn("an old file of the change log was not deleted", "err", err)
	}
}
