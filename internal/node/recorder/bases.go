package recorder

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// The base snapshots are the node's ordinary snapshots. When the node no longer needs one, it moves to the
// change log's directory, and counts for the change log's share of the disk. So bases cost no writes.

// baseSnapshot is a snapshot file.
type baseSnapshot struct {
	changelog.BaseSnapshot
	name       string
	bytes      int64
	retired    bool  // it is in Options.Dir
	oldestCopy int64 // see Options.Describe
}

// baseSnapshots returns the base snapshots in ascending order of indexes. The caller must not change them.
func (r *Recorder) baseSnapshots() []baseSnapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bases
}

// ScanSnapshots notices new and removed snapshots. It reads only the new ones. r may be nil.
func (r *Recorder) ScanSnapshots() {
	if r == nil {
		return
	}
	r.trimming.Lock()
	defer r.trimming.Unlock()
	known := map[string]baseSnapshot{}
	for _, b := range r.baseSnapshots() {
		known[b.name] = b
	}
	var found []baseSnapshot
	for _, dir := range []string{r.SnapshotDir, r.Dir} {
		names, _ := r.FS.List(dir) // the change log's directory may not exist yet
		for _, name := range names {
			if group, _, ok := snapshot.ParseName(name); !ok || group == 0 {
				continue
			}
			b, ok := known[name]
			if !ok {
				b, ok = r.describe(dir, name)
			}
			b.retired = dir == r.Dir
			if ok {
				r.Track(b.Partition) // so that the base snapshot expires
				found = append(found, b)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b baseSnapshot) int { return cmp.Compare(a.Index, b.Index) })
	r.setBases(found)
}

func (r *Recorder) setBases(all []baseSnapshot) {
	var bytes int64
	for _, b := range all {
		if b.retired {
			bytes += diskBytes(b.bytes)
		}
	}
	r.baseBytes.Store(bytes)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bases = all
}

// describe reads the beginning of a snapshot. It deletes a retired one that is damaged or of another cluster.
func (r *Recorder) describe(dir, name string) (b baseSnapshot, ok bool) {
	path := filepath.Join(dir, name)
	info, err := snapshot.ReadInfo(r.FS, path)
	if err == nil {
		b.BaseSnapshot, b.oldestCopy, err = r.Describe(info.Meta)
	}
	if (errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, snapshot.ErrForeign)) && dir == r.Dir {
		r.Logger.Warn("a useless base snapshot is deleted", "err", errors.Join(err, r.FS.Remove(path)))
	}
	b.Created = info.Created
	b.name = name
	b.bytes = info.Bytes
	return b, err == nil
}

// Retire takes a snapshot that the node would delete. If the change log exceeds its limit, the oldest files are gone
// when Retire returns.
func (r *Recorder) Retire(path string) error {
	if r.makeDir() != nil || r.FS.Rename(path, filepath.Join(r.Dir, filepath.Base(path))) != nil {
		return r.FS.Remove(path)
	}
	r.ScanSnapshots()
	r.trim()
	return r.FS.SyncDir(r.Dir)
}

// removeBase deletes a retired base snapshot. r.trimming is held.
func (r *Recorder) removeBase(old baseSnapshot) error {
	r.setBases(slices.DeleteFunc(slices.Clone(r.baseSnapshots()), func(b baseSnapshot) bool {
		return b.retired && b.name == old.name
	}))
	err := r.FS.Remove(filepath.Join(r.Dir, old.name))
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	r.Logger.Warn("an old base snapshot was not deleted", "err", err)
	return err
}

// ReadBaseSnapshot reads a part of the base snapshot at an index, and returns its size. The error is os.ErrNotExist
// without one.
func (r *Recorder) ReadBaseSnapshot(partition int, index uint64, p []byte, offset int64) (n int, size int64, err error) {
	// The node may keep an older snapshot for long, in case the newest one is damaged.
	expired := r.cutoff(r.Keep) - marginMs
	replaces := func(b baseSnapshot) bool { return b.Partition == partition && b.Index > index && b.Time < expired }
	if slices.ContainsFunc(r.baseSnapshots(), replaces) {
		return 0, 0, os.ErrNotExist
	}
	name := snapshot.FileName(uint32(partition+1), index)
	f, err := r.FS.Open(filepath.Join(r.SnapshotDir, name))
	if errors.Is(err, os.ErrNotExist) {
		f, err = r.FS.Open(filepath.Join(r.Dir, name))
	}
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	if size, err = f.Size(); err != nil || offset >= size {
		return 0, size, err
	}
	if n, err = f.ReadAt(p, offset); err == io.EOF {
		err = nil
	}
	return n, size, err
}

// Inventory returns the base snapshots, spans and requests.
func (r *Recorder) Inventory() changelog.Inventory {
	all := changelog.Inventory{Spans: r.findSpans(), Requests: r.Requests(), Stalls: r.Stalls()}
	all.Oldest = r.oldestTarget()
	all.Holds = r.Holds()
	for _, b := range r.baseSnapshots() {
		all.Bases = append(all.Bases, b.BaseSnapshot)
	}
	return all
}

// Spans returns the ranges of indexes that can be restored, as they were at most a second ago. It never waits
// for the disk. r may be nil.
func (r *Recorder) Spans() []changelog.Span {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.spans
}

func (r *Recorder) findSpans() (all []changelog.Span) {
	for _, t := range r.all() {
		t.mu.Lock()
		end := t.newest.last
		t.mu.Unlock()
		ranges := t.Ranges()
		if n := len(ranges); n == 0 || ranges[n-1].Last < end { // the last entries were not recorded
			ranges = append(ranges, Range{end, end})
		}
		for _, in := range ranges {
			s := changelog.Span{Partition: t.partition, After: in.After, Last: in.Last, Since: changelog.NoBaseSnapshot}
			if in.After == t.splitIndex.Load() {
				s.Since = 0
			}
			all = append(all, s)
		}
	}
	for _, b := range r.baseSnapshots() {
		at := slices.IndexFunc(all, func(s changelog.Span) bool {
			return s.Partition == b.Partition && s.After <= b.Index && b.Index <= s.Last
		})
		if at < 0 {
			at = len(all)
			all = append(all, changelog.Span{Partition: b.Partition, After: b.Index, Last: b.Index})
		} else if all[at].Since != changelog.NoBaseSnapshot {
			continue
		}
		all[at].Since = b.Time
		if b.Passed != (changelog.BatchID{}) {
			all[at].SharedAt = b.Time
		}
	}
	oldest := r.oldestTarget()
	for i := range all {
		if all[i].Since != changelog.NoBaseSnapshot {
			all[i].Since = max(all[i].Since, oldest)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spans = all
	return all
}
