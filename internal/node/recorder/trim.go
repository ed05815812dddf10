package recorder

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A restore needs a base and all records from there to its target. So a file is needed until the time
// of the next base of its partition, and files are deleted in the order of these times:
//
//	needed until                                      deleted
//	more than Options.Keep ago                        always
//	more than a minute ago                            above the share of Options.DiskPercent
//	later, or until the partition's newest snapshot   only above Room
//
// A hold moves both limits back to its time. The files for exactly that time go last.

const (
	// recent is how far back undo reaches on any disk with enough room.
	recent = time.Minute
	// marginMs allows for clocks that differ, and for a base with a part of a later transaction.
	marginMs = 10_000
	// freePart is the part of the space that the history leaves free.
	freePart = 8
	// always is the time until which the records after the newest base are needed.
	always = math.MaxInt64
)

// used returns the bytes of the files and the retired bases.
func (r *Recorder) used() int64 { return r.onDisk.Load() + r.baseBytes.Load() }

// share returns the bytes that Options.DiskPercent allows.
func (r *Recorder) share() int64 { return r.space.Load() / 100 * int64(r.o.DiskPercent) }

// Room returns the most bytes that the history may have.
func (r *Recorder) Room() int64 { return r.space.Load() / freePart * (freePart - 1) }

// measure looks at the disk, and returns the new Room.
func (r *Recorder) measure() int64 {
	free, err := r.o.FS.Free(filepath.Dir(r.o.Dir))
	if err != nil { // some systems cannot tell
		const guess = 10 << 30
		free = guess
	}
	space := int64(min(free, math.MaxInt64/4)) + r.used()
	if r.o.Reserved != nil && r.running.Load() {
		space -= r.o.Reserved()
	}
	r.space.Store(max(space, 0))
	return r.Room()
}

// MakeRoom deletes files with so many bytes, because the log needs the space. r may be nil.
func (r *Recorder) MakeRoom(bytes int64) {
	if r != nil {
		r.trimTo(r.used() - bytes)
	}
}

// trim deletes the files that are too old, or have no room.
func (r *Recorder) trim() { r.trimTo(math.MaxInt64) }

// trimTo is trim with a further limit in bytes.
func (r *Recorder) trimTo(most int64) {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	most = min(most, r.measure())
	expired, lastMinute := r.back(r.o.Keep)-marginMs, r.back(recent)-marginMs
	for _, old := range r.byNeed() {
		limit := most
		switch {
		case old.until < expired && r.running.Load():
			limit = 0
		case old.until < lastMinute && !old.inLog, mutant.On(mutant.ShareFirst):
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

// neededFile is a file of a track, or else a retired base.
type neededFile struct {
	track *Track
	file  *file
	base  base
	// It is needed for the targets between these log times.
	from, until int64
	inLog       bool // no snapshot but the newest follows it, so the log has its writes, too
}

// byNeed returns all files in the order in which they are deleted.
func (r *Recorder) byNeed() (all []neededFile) {
	bases := map[int][]base{}
	for _, b := range r.allBases() {
		bases[b.Partition] = append(bases[b.Partition], b)
	}
	for _, t := range r.all() {
		all = append(all, t.needs(bases[t.partition])...)
	}
	slices.SortStableFunc(all, func(a, b neededFile) int { return cmp.Compare(a.until, b.until) })
	var free, held []neededFile
	holds := r.Holds()
	for _, f := range all {
		isHeld := false
		for _, h := range holds {
			isHeld = isHeld || f.from <= h.Time+marginMs && f.until >= h.Time-marginMs
		}
		if isHeld {
			held = append(held, f)
		} else {
			free = append(free, f)
		}
	}
	return append(free, held...)
}

// needs returns the retired bases of a track and then its files, each oldest first.
func (t *Track) needs(bases []base) (all []neededFile) {
	end := int64(always)
	if removed := t.r.o.Removed; removed != nil && removed(t.partition) {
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
		t.r.o.Logger.Warn("an old file of the history is not deleted", "err", err)
	}
}
