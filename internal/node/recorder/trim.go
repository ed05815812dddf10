package recorder

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"
)

// trim deletes the files that are too old, and then the oldest ones until the others fit their share.
func (r *Recorder) trim() { r.trimTo(r.share()) }

// used returns the bytes of the files and the retired bases.
func (r *Recorder) used() int64 { return r.onDisk.Load() + r.baseBytes.Load() }

// share returns the bytes that the files may have.
func (r *Recorder) share() int64 {
	free, err := r.o.FS.Free(filepath.Dir(r.o.Dir))
	if err != nil { // some systems cannot tell
		const guess = 10 << 30
		free = guess
	}
	space := int64(min(free, math.MaxInt64/4)) + r.used()
	if r.o.Reserved != nil && r.running.Load() {
		space -= r.o.Reserved()
	}
	return max(space, 0) / 100 * int64(r.o.DiskPercent)
}

// trimTo is trim with a limit in bytes.
func (r *Recorder) trimTo(limit int64) {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.limit.Store(limit)
	if r.running.Load() {
		for _, t := range r.all() {
			t.expire()
		}
	}
	if r.used() <= limit {
		return
	}
	for _, old := range r.byAge() {
		if r.used() <= limit {
			return
		}
		if old.file == nil {
			r.removeBase(old.base)
			continue
		}
		old.track.io.Lock()
		if slices.Contains(old.track.files, old.file) {
			old.track.removeOld(old.file)
		}
		old.track.io.Unlock()
	}
}

// agedFile is a file of a track, or else a base, with the log time of its end.
type agedFile struct {
	track *Track
	file  *file
	base  base
	time  int64
}

// byAge returns all files, oldest first. Those of a partition are in their order.
func (r *Recorder) byAge() (all []agedFile) {
	for _, t := range r.all() {
		t.io.Lock()
		var latest int64
		for _, f := range t.files {
			latest = max(latest, f.time)
			all = append(all, agedFile{track: t, file: f, time: latest})
		}
		t.io.Unlock()
	}
	for _, b := range r.allBases() {
		if b.retired {
			all = append(all, agedFile{base: b, time: b.Time})
		}
	}
	slices.SortStableFunc(all, func(a, b agedFile) int { return cmp.Compare(a.time, b.time) })
	return all
}

// expire deletes the files that are older than Options.Keep. The newest one stays, so that a reader can still
// learn that an idle partition has had no changes.
func (t *Track) expire() {
	o := &t.r.o
	needed := uint64(math.MaxUint64)
	before := o.Now() - o.Keep.Milliseconds()
	if o.SnapshotDir != "" {
		needed = t.expireBases(before)
	}
	t.io.Lock()
	defer t.io.Unlock()
	for len(t.files) > 1 && t.files[0].time < before && t.files[0].last <= needed {
		t.removeOld(t.files[0])
	}
}

// removeOld deletes a file. t.io is held.
func (t *Track) removeOld(f *file) {
	if err := t.remove(f); err != nil {
		t.r.o.Logger.Warn("an old file of the history is not deleted", "err", err)
	}
}
