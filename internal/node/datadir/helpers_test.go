package datadir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file contains the helpers with which the tests build a node's data directory on an in-memory
// disk, corrupt it, and recover from it as a starting node would.
//
// A directory stores several groups, each with its own sequence of log indexes. Group 0 is the meta
// group, and every partition is one further group. The groups have separate snapshots but share one
// write-ahead log. A group's low watermark is the index up to which its log may have been
// truncated, so recovery must reach at least that index.

var testDir = filepath.FromSlash("/srv/vega")

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newMem returns an in-memory file system in which the parent of testDir durably exists.
func newMem(t testing.TB) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	check(t, m.MkdirAll("/srv"))
	check(t, m.SyncDir("/"))
	return m
}

// testWant returns options for Open with a seeded random source and a fixed clock, so that IDs and
// timestamps are deterministic.
func testWant(partitions int, seed int64) Want {
	return Want{
		Partitions: partitions,
		Rand:       rand.New(rand.NewSource(seed)),
		Now:        func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC) },
	}
}

func open(t testing.TB, fs vfs.FS, w Want) *Dir {
	t.Helper()
	d, err := Open(fs, testDir, w)
	check(t, err)
	return d
}

// beginLog creates the log in d, as a node does on its first startup.
func beginLog(t testing.TB, fs vfs.FS, d *Dir) {
	t.Helper()
	check(t, wal.Begin(fs, d.LogDir(), d.Manifest.Created))
}

func readAll(t testing.TB, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	check(t, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	check(t, err)
	return b
}

func writeAll(t testing.TB, fs vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fs.Create(path)
	check(t, err)
	_, err = f.Write(b)
	check(t, err)
	check(t, f.Sync())
	check(t, f.Close())
	check(t, fs.SyncDir(filepath.Dir(path)))
}

// readTree returns the contents of all files under path, keyed by their paths. Directories are
// included with a trailing slash.
func readTree(t testing.TB, fs vfs.FS, path string) map[string]string {
	t.Helper()
	out := map[string]string{}
	var walk func(string)
	walk = func(p string) {
		info, err := fs.Stat(p)
		check(t, err)
		if !info.IsDir {
			out[p] = string(readAll(t, fs, p))
			return
		}
		out[p+"/"] = ""
		names, err := fs.List(p)
		check(t, err)
		for _, n := range names {
			walk(filepath.Join(p, n))
		}
	}
	walk(path)
	return out
}

// assertUnchanged reports every difference between the files under path and before, an earlier
// result of readTree.
func assertUnchanged(t testing.TB, fs vfs.FS, path string, before map[string]string) {
	t.Helper()
	after := readTree(t, fs, path)
	if maps.Equal(before, after) {
		return
	}
	for _, p := range slices.Sorted(maps.Keys(before)) {
		if now, ok := after[p]; !ok {
			t.Errorf("%s was deleted, want the directory unchanged", p)
		} else if now != before[p] {
			t.Errorf("%s was modified, want the directory unchanged", p)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(after)) {
		if _, ok := before[p]; !ok {
			t.Errorf("%s was created, want the directory unchanged", p)
		}
	}
}

// source is a snapshot.Source that generates n entries with values of equal size.
type source struct{ n, next int }

func (s *source) Len() int { return s.n }

func (s *source) Next(dst []store.Entry) []store.Entry {
	i := 0
	for ; i < len(dst) && s.next < s.n; i++ {
		s.next++
		dst[i] = store.Entry{Key: fmt.Appendf(nil, "key%d", s.next), Value: bytes.Repeat([]byte{byte(s.next)}, 30), Version: uint64(s.next)}
	}
	return dst[:i]
}

// publish writes a snapshot of group at the given index and returns its path. The number of entries
// in the snapshot equals the index.
func (w *fixture) publish(group uint32, index uint64) string {
	w.t.Helper()
	m := snapshot.Meta{Group: group, Term: 1, Index: index, Timestamp: 5, Partitions: uint32(w.dir.Partitions), Cluster: w.dir.Cluster}
	info, err := snapshot.Write(context.Background(), w.fs, w.dir.SnapshotDir(), m, &source{n: int(index)}, snapshot.WriteOptions{})
	check(w.t, err)
	return info.Path
}

const (
	// A log segment holds only about 15 records, so a few dozen appends create several segments for
	// a test to truncate or corrupt.
	recordBytes  = 1 << 10
	segmentBytes = 16 << 10
)

// fixture is an open data directory and its log. Tests use it to create the files that a node would
// leave behind.
type fixture struct {
	t   testing.TB
	fs  vfs.FS
	dir *Dir
	log *wal.Log
}

func newFixture(t testing.TB, fs vfs.FS, partitions int) *fixture {
	w := &fixture{t: t, fs: fs, dir: open(t, fs, testWant(partitions, 1))}
	var err error
	w.log, err = wal.Open(wal.Options{FS: fs, Dir: w.dir.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10},
		func(wal.Record) error { return nil })
	check(t, err)
	return w
}

// append adds the records with indexes first through last to the group's log. Each record is
// written as a separate log batch and synced.
func (w *fixture) append(group uint32, first, last uint64) {
	w.t.Helper()
	for i := first; i <= last; i++ {
		check(w.t, w.tryAppend(group, i))
		check(w.t, w.log.Sync(context.Background()))
	}
}

// tryAppend appends one record, retrying while the log is busy preparing its next segment.
func (w *fixture) tryAppend(group uint32, index uint64) error {
	r := &wal.Record{Group: group, Type: 1, Term: 1, Index: index, Payload: bytes.Repeat([]byte{byte(index)}, recordBytes)}
	_, err := w.log.Append(r)
	for deadline := time.Now().Add(time.Minute); errors.Is(err, wal.ErrBusy) && time.Now().Before(deadline); _, err = w.log.Append(r) {
		runtime.Gosched()
	}
	return err
}

// truncate persists the given low watermarks and then truncates the log, as a node does. It fails
// the test unless at least one segment is deleted.
func (w *fixture) truncate(watermarks map[uint32]uint64) {
	w.t.Helper()
	check(w.t, w.dir.SetLowWatermarks(watermarks))
	for g, i := range watermarks {
		w.log.SetLowWatermark(g, i)
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); runtime.Gosched() {
		removed, err := w.log.Truncate()
		check(w.t, err)
		if removed > 0 {
			return
		}
	}
	w.t.Fatal("Truncate removed no segments within a minute, want at least one")
}

func (w *fixture) close() {
	w.t.Helper()
	check(w.t, w.log.Close())
	check(w.t, w.dir.Close())
}

// recoverIndexes runs the same recovery as a starting node, and returns the index up to which each
// group's entries can be applied. It omits groups that have no entries.
func recoverIndexes(fs vfs.FS, partitions int) (map[uint32]uint64, error) {
	groups, err := recoverGroups(fs, partitions)
	reached := map[uint32]uint64{}
	for g, r := range groups {
		if i := r.Applied(); i > 0 {
			reached[uint32(g)] = i
		}
	}
	return reached, err
}

// recoverGroups runs the same recovery as a starting node, and returns the recovered state of each
// group. Group 0 is the meta group, and the partitions follow.
func recoverGroups(fs vfs.FS, partitions int) ([]*raftgroup.Recovery, error) {
	d, err := Open(fs, testDir, testWant(partitions, 99))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	// First load each group's snapshot.
	ids := make([]uint32, 1+partitions)
	for i := range ids {
		ids[i] = uint32(i)
	}
	if err := snapshot.Clean(fs, d.SnapshotDir()); err != nil {
		return nil, err
	}
	loaded, err := snapshot.LoadAll(context.Background(), fs, d.SnapshotDir(), ids, snapshot.LoadOptions{
		Cluster: d.Cluster, Partitions: uint32(d.Partitions),
		Open: func(snapshot.Meta) (snapshot.Sink, error) {
			return snapshot.Each(func(*store.Entry) error { return nil }), nil
		},
	})
	if err != nil {
		return nil, err
	}
	watermarks := d.LowWatermarks()
	groups := make([]*raftgroup.Recovery, len(loaded))
	for i, l := range loaded {
		groups[i] = raftgroup.NewRecovery(l.Group, raftgroup.BaseSnapshot{
			Index: l.Meta.Index, Term: l.Meta.Term, Raft: l.Meta.Raft, Alone: !d.HadPeers(),
			Source: l.Path, MustReach: max(l.MustReach, watermarks[l.Group]),
		})
	}
	// Then replay the log, which all groups share, on top of the snapshots.
	log, err := wal.Open(wal.Options{FS: fs, Dir: d.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10}, func(r wal.Record) error {
		if int(r.Group) >= len(groups) {
			return fmt.Errorf("found a record of unknown group %d", r.Group)
		}
		_, err := groups[r.Group].Add(&r)
		// Drain the entries that are ready to apply. The tests need only the index that recovery
		// reaches, not the data.
		for groups[r.Group].Next() != nil {
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	errs := []error{log.Close(), d.MarkInUse()}
	for _, g := range groups {
		// Finish fails if the group fell short of an index that it is known to have reached.
		errs = append(errs, g.Finish())
	}
	return groups, errors.Join(errs...)
}

func reportText(r *Report) string { return strings.Join(r.Lines(), "\n") }

// flipBit corrupts a file by inverting one bit in the middle.
func flipBit(t testing.TB, fs vfs.FS, path string) {
	t.Helper()
	b := readAll(t, fs, path)
	b[len(b)/2] ^= 1
	writeAll(t, fs, path, b)
}
