package snapshot

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

var testDir = filepath.FromSlash("/data/snapshots")

// sliceSource is a Source backed by a slice. Like a real view, it overwrites the entries returned
// by Next on the following call, which exposes callers that retain them. It returns at most seven
// entries at a time, so that even small tests need several calls.
type sliceSource struct {
	all     []store.Entry
	next    int
	scratch [][]byte
}

func (s *sliceSource) Len() int { return len(s.all) }

func (s *sliceSource) Next(dst []store.Entry) []store.Entry {
	// Overwrite the previous call's keys and values with garbage.
	for _, b := range s.scratch {
		for i := range b {
			b[i] = 0xEE
		}
	}
	s.scratch = s.scratch[:0]
	n := min(len(dst), len(s.all)-s.next, 7)
	for i := range n {
		e := s.all[s.next+i]
		e.Key = bytes.Clone(e.Key)
		e.Value = bytes.Clone(e.Value)
		s.scratch = append(s.scratch, e.Key, e.Value)
		dst[i] = e
	}
	s.next += n
	return dst[:n]
}

// numbered returns a Source of n small entries with versions 1 to n. A snapshot of it must
// therefore have an index of at least n.
func numbered(n int) *sliceSource {
	s := &sliceSource{}
	for i := range n {
		s.all = append(s.all, store.Entry{
			Key:     fmt.Appendf(nil, "key%d", i),
			Value:   fmt.Appendf(nil, "value of %d", i),
			Version: uint64(i + 1),
		})
	}
	return s
}

// testMeta returns a Meta for the given group and index, with fixed values in the other fields.
func testMeta(group uint32, index uint64) Meta {
	return Meta{Group: group, Term: 3, Index: index, Timestamp: 1_000_000, Partitions: 64, Cluster: [16]byte{7}}
}

// withState returns m with n bytes of incompressible state, which differs from group to group. It
// also sets m.Raft.
func withState(m Meta, n int) Meta {
	m.State = incompressible(1, n, byte(m.Group)).all[0].Value
	m.Raft = true
	return m
}

func equalMeta(a, b Meta) bool { return reflect.DeepEqual(a, b) }

// newMem returns an in-memory file system in which testDir exists and survives a simulated crash.
func newMem(t testing.TB) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	check(t, m.MkdirAll(testDir))
	for _, d := range []string{"/", "/data", testDir} {
		check(t, m.SyncDir(d))
	}
	return m
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write publishes a snapshot of src in testDir, and fails the test on error.
func write(t testing.TB, fs vfs.FS, m Meta, src Source) Info {
	t.Helper()
	info, err := Write(context.Background(), fs, testDir, m, src, WriteOptions{})
	check(t, err)
	return info
}

// collect loads a file and returns copies of its entries.
func collect(fs vfs.FS, path string) (Meta, []store.Entry, error) {
	var got []store.Entry
	m, err := Load(fs, path, func(Meta) (Sink, error) {
		got = got[:0]
		return Each(func(e *store.Entry) error {
			c := *e
			c.Key = bytes.Clone(e.Key)
			c.Value = bytes.Clone(e.Value)
			got = append(got, c)
			return nil
		}), nil
	})
	return m, got, err
}

func equalEntries(a, b []store.Entry) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		x, y := &a[i], &b[i]
		if !bytes.Equal(x.Key, y.Key) || !bytes.Equal(x.Value, y.Value) ||
			x.Version != y.Version || x.ExpireAt != y.ExpireAt || x.Kind != y.Kind {
			return false
		}
	}
	return true
}

func readFile(t testing.TB, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	check(t, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	check(t, err)
	return b
}

// writeFileBytes durably creates or replaces the file at path.
func writeFileBytes(t testing.TB, fs vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fs.Create(path)
	check(t, err)
	_, err = f.Write(b)
	check(t, err)
	check(t, f.Sync())
	check(t, f.Close())
	check(t, fs.SyncDir(filepath.Dir(path)))
}

func pathOf(group uint32, index uint64) string {
	return filepath.Join(testDir, FileName(group, index))
}
