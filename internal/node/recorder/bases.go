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

// This file manages base snapshots. A point-in-time restore loads a base snapshot and then applies
// the change log records that follow it.
//
// Base snapshots are the node's regular snapshots, so they require no extra writes. When the node
// no longer needs a snapshot, the snapshot is retired: it is moved to the change log's directory
// and counts toward the change log's share of the disk.

// baseSnapshot describes a snapshot file that a restore can start from.
type baseSnapshot struct {
	changelog.BaseSnapshot
	name       string
	bytes      int64
	retired    bool  // whether the file has been moved to Options.Dir
	oldestCopy int64 // see Options.Describe
}

// baseSnapshots returns the base snapshots, sorted by index. The caller must not modify the slice.
func (r *Recorder) baseSnapshots() []baseSnapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bases
}

// ScanSnapshots updates the list of base snapshots from the files on disk. It opens only snapshots
// that it has not seen before. r may be nil.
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
			// Skip other files, and the snapshots of the meta group (group 0), which has no change
			// log.
			if group, _, ok := snapshot.ParseName(name); !ok || group == 0 {
				continue
			}
			b, ok := known[name]
			if !ok {
				b, ok = r.describe(dir, name)
			}
			b.retired = dir == r.Dir
			if ok {
				r.Track(b.Partition) // ensure that a track exists, so that the snapshot can expire
				found = append(found, b)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b baseSnapshot) int { return cmp.Compare(a.Index, b.Index) })
	r.setBases(found)
}

// setBases replaces the list of base snapshots and recomputes the disk usage of the retired ones.
func (r *Recorder) setBases(bases []baseSnapshot) {
	var bytes int64
	for _, b := range bases {
		if b.retired {
			bytes += diskBytes(b.bytes)
		}
	}
	r.baseBytes.Store(bytes)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bases = bases
}

// describe reads a snapshot's header, and reports whether the snapshot is usable. It deletes a
// retired snapshot that is corrupt or belongs to another cluster.
func (r *Recorder) describe(dir, name string) (b baseSnapshot, ok bool) {
	path := filepath.Join(dir, name)
	info, err := snapshot.ReadInfo(r.FS, path)
	if err == nil {
		b.BaseSnapshot, b.oldestCopy, err = r.Describe(info.Meta)
	}
	if (errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, snapshot.ErrForeign)) && dir == r.Dir {
		r.Logger.Warn("deleting an unusable base snapshot", "err", errors.Join(err, r.FS.Remove(path)))
	}
	b.Created = info.Created
	b.name = name
	b.bytes = info.Bytes
	return b, err == nil
}

// Retire takes over a snapshot that the node would otherwise delete, or deletes it if it cannot be
// moved. If this pushes the change log over its limit, Retire deletes the oldest files before it
// returns.
func (r *Recorder) Retire(path string) error {
	if r.makeDir() != nil || r.FS.Rename(path, filepath.Join(r.Dir, filepath.Base(path))) != nil {
		return r.FS.Remove(path)
	}
	r.ScanSnapshots()
	r.trim()
	return r.FS.SyncDir(r.Dir)
}

// removeBase deletes a retired base snapshot. r.trimming must be held.
func (r *Recorder) removeBase(old baseSnapshot) error {
	r.setBases(slices.DeleteFunc(slices.Clone(r.baseSnapshots()), func(b baseSnapshot) bool {
		return b.retired && b.name == old.name
	}))
	err := r.FS.Remove(filepath.Join(r.Dir, old.name))
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	r.Logger.Warn("cannot delete an old base snapshot", "err", err)
	return err
}

// ReadBaseSnapshot reads into p, starting at offset, from a partition's base snapshot at index. It
// returns the number of bytes read and the total size of the snapshot. The error is os.ErrNotExist
// if there is no such snapshot or it has expired.
func (r *Recorder) ReadBaseSnapshot(partition int, index uint64, p []byte, offset int64) (n int, size int64, err error) {
	// The node may keep an older snapshot for a long time as a fallback in case the newest one is
	// corrupt. Do not serve it once a later snapshot covers the whole retention period.
	expired := r.cutoff(r.Keep) - marginMs
	replaces := func(b baseSnapshot) bool { return b.Partition == partition && b.Index > index && b.Time < expired }
	if slices.ContainsFunc(r.baseSnapshots(), replaces) {
		return 0, 0, os.ErrNotExist
	}
	// Snapshots are named by Raft group, and partition n is group n+1.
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

// Inventory describes everything that this node can contribute to a restore: its base snapshots,
// the index ranges that it has recorded (spans), its retention holds (see holds.go), and its notes
// about requests and stalled transactions (see notes.go).
func (r *Recorder) Inventory() changelog.Inventory {
	inv := changelog.Inventory{Spans: r.findSpans(), Requests: r.Requests(), Stalls: r.Stalls()}
	inv.Oldest = r.oldestTarget()
	inv.Holds = r.Holds()
	for _, b := range r.baseSnapshots() {
		inv.Bases = append(inv.Bases, b.BaseSnapshot)
	}
	return inv
}

// Spans returns the spans of all partitions. A span is a gapless range of recorded log indexes,
// (After, Last], together with the earliest time, Since, that it can restore. The result is cached,
// so Spans never waits for the disk, but may be up to a second old. r may be nil.
func (r *Recorder) Spans() []changelog.Span {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.spans
}

// findSpans computes the spans of every partition, and caches the result for Spans.
//
// For example, suppose that a partition has records for (0, 40] and (55, 90], and base snapshots at
// indexes 10, 30 and 50. The first span can restore back to the time of snapshot 10. The second has
// no base snapshot, so it cannot restore anything. Snapshot 50 lies in the gap and forms the empty
// span (50, 50], which restores only the state in that snapshot.
func (r *Recorder) findSpans() (spans []changelog.Span) {
	for _, t := range r.allTracks() {
		t.mu.Lock()
		end := t.newest.last
		t.mu.Unlock()
		ranges := t.Ranges()
		if n := len(ranges); n == 0 || ranges[n-1].Last < end { // the most recent entries were not recorded
			ranges = append(ranges, Range{end, end})
		}
		for _, rng := range ranges {
			s := changelog.Span{Partition: t.partition, After: rng.After, Last: rng.Last,
				Since: changelog.NoBaseSnapshot}
			// A range that starts at the split that created the partition needs no base snapshot of
			// its own.
			if rng.After == t.splitIndex.Load() {
				s.Since = 0
			}
			spans = append(spans, s)
		}
	}
	for _, b := range r.baseSnapshots() {
		// A span can restore back to its oldest base snapshot. A snapshot outside all spans forms
		// an empty span of its own.
		pos := slices.IndexFunc(spans, func(s changelog.Span) bool {
			return s.Partition == b.Partition && s.After <= b.Index && b.Index <= s.Last
		})
		if pos < 0 {
			pos = len(spans)
			spans = append(spans, changelog.Span{Partition: b.Partition, After: b.Index, Last: b.Index})
		} else if spans[pos].Since != changelog.NoBaseSnapshot {
			continue
		}
		spans[pos].Since = b.Time
		// A nonzero Passed means that the snapshot may already include cross-partition
		// transactions.
		if b.Passed != (changelog.BatchID{}) {
			spans[pos].SharedAt = b.Time
		}
	}
	oldest := r.oldestTarget()
	for i := range spans {
		if spans[i].Since != changelog.NoBaseSnapshot {
			spans[i].Since = max(spans[i].Since, oldest)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spans = spans
	return spans
}
