package snapshot

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests Write, mostly by loading its output again. write stores a snapshot on an
// in-memory file system (newMem), and collect loads its entries. testMeta(g, i) describes the
// snapshot of Raft group g at log index i, with the timestamp 1,000,000, and withState(m, n) adds n
// bytes of group state. numbered(n) supplies n small entries with versions 1 to n. newSlab(n,
// random) supplies n fixed-size entries without allocating as they are read, so it does not distort
// allocation counts.

// This test uses real tables. It writes a view (a point-in-time image) of one table and loads the
// file into another.
func TestRoundTrip_RestoresTableFromView(t *testing.T) {
	const n = 20_000
	table := store.New(store.Options{})
	defer table.Close()
	for _, e := range numbered(n).all {
		h := table.Hash(e.Key)
		s := table.Stripe(h)
		s.Lock()
		s.Put(h, e.Key, e.Value, store.Meta{Version: e.Version})
		s.Unlock()
	}
	view := table.NewView()
	defer view.Close()
	fs := newMem(t)
	info := write(t, fs, testMeta(1, n), view)

	var restored *store.Table
	_, err := Load(fs, info.Path, func(m Meta) (Sink, error) {
		if m.Entries != n {
			t.Errorf("open was called with Entries = %d, want %d", m.Entries, n)
		}
		restored = store.New(store.Options{SizeHint: int(m.Entries)})
		return restored.LoadAll, nil
	})
	check(t, err)
	defer restored.Close()
	if restored.Len() != n {
		t.Fatalf("loaded %d entries, want %d", restored.Len(), n)
	}
	for _, want := range numbered(n).all {
		var e store.Entry
		h := restored.Hash(want.Key)
		s := restored.Stripe(h)
		s.Lock()
		if !s.Find(h, want.Key, &e) || !bytes.Equal(e.Value, want.Value) || e.Version != want.Version {
			t.Errorf("Find(%s) = %q at version %d, want %q at version %d",
				want.Key, e.Value, e.Version, want.Value, want.Version)
		}
		s.Unlock()
	}
}

func TestWrite_WritingAllocatesPerFileNotPerEntry(t *testing.T) {
	dir := t.TempDir()
	cost := func(n int) float64 {
		src := newSlab(n, true)
		return testing.AllocsPerRun(3, func() {
			src.next = 0
			if _, err := Write(context.Background(), vfs.OS(), dir, benchMeta(1), src, WriteOptions{}); err != nil {
				t.Fatal(err)
			}
		})
	}
	if small, large := cost(10_000), cost(60_000); large > small+20 {
		t.Errorf("Write made %v allocations for 10,000 entries and %v for 60,000, want at most 20 more", small, large)
	}
}

func TestLoad_AllocatesPerFileNotPerEntry(t *testing.T) {
	dir := t.TempDir()
	cost := func(n int) float64 {
		info, err := Write(context.Background(), vfs.OS(), dir, benchMeta(1), newSlab(n, false), WriteOptions{})
		check(t, err)
		return testing.AllocsPerRun(3, func() {
			if _, err := Verify(vfs.OS(), info.Path); err != nil {
				t.Fatal(err)
			}
		})
	}
	if small, large := cost(10_000), cost(60_000); large > small+20 {
		t.Errorf("Verify made %v allocations for 10,000 entries and %v for 60,000, want at most 20 more",
			small, large)
	}
}

func TestWrite_StopsWhenCanceled(t *testing.T) {
	fs := newMem(t)
	ctx, cancel := context.WithCancel(context.Background())
	calls := 0
	_, err := Write(ctx, fs, testDir, testMeta(1, 1000), watchedSource{numbered(1000), func() {
		// Cancel partway through. Write must not request any more entries.
		if calls++; calls == 3 {
			cancel()
		}
	}}, WriteOptions{})
	if !errors.Is(err, context.Canceled) || calls != 3 {
		t.Errorf("Write stopped after %d calls to Next with error %v, want 3 calls and context.Canceled", calls, err)
	}
	assertNames(t, fs)
}

func TestWrite_BeforePublishErrorPreventsPublishing(t *testing.T) {
	fs := newMem(t)
	errRejected := errors.New("the log is not durable")
	_, err := Write(context.Background(), fs, testDir, testMeta(1, 10), numbered(10), WriteOptions{
		BeforePublish: func(context.Context) error {
			assertNames(t, fs, FileName(1, 10)+tmpSuffix)
			// The contents must already be durable, so a power failure now leaves the complete
			// file.
			check(t, fs.SyncDir(testDir))
			writeFileBytes(t, fs, pathOf(1, 10), readFile(t, fs.CrashClone(nil), pathOf(1, 10)+tmpSuffix))
			if _, err := Verify(fs, pathOf(1, 10)); err != nil {
				t.Error(err)
			}
			check(t, fs.Remove(pathOf(1, 10)))
			return errRejected
		},
	})
	if !errors.Is(err, errRejected) {
		t.Errorf("Write() = %v, want the error from BeforePublish", err)
	}
	assertNames(t, fs)
}

func TestWrite_EntryNewerThanIndexIsRejected(t *testing.T) {
	fs := newMem(t)
	// The tenth entry has version 10, which a snapshot at index 9 cannot contain.
	_, err := Write(context.Background(), fs, testDir, testMeta(1, 9), numbered(10), WriteOptions{})
	if err == nil || !strings.Contains(err.Error(), "version 10, beyond the snapshot's index 9") {
		t.Errorf("Write() = %v, want an error about the entry's version", err)
	}
	assertNames(t, fs)
}

func TestWrite_CreatedComesFromTheClock(t *testing.T) {
	fs := newMem(t)
	now := time.UnixMilli(1234567)
	info, err := Write(context.Background(), fs, testDir, testMeta(1, 10), numbered(10), WriteOptions{Now: func() time.Time { return now }})
	check(t, err)
	if info.Created != 1234567 {
		t.Errorf("Created = %d, want 1234567", info.Created)
	}
}

// assertNames checks that the snapshot directory contains exactly the given files.
func assertNames(t testing.TB, fs vfs.FS, want ...string) {
	t.Helper()
	got, err := fs.List(testDir)
	check(t, err)
	if !slices.Equal(got, want) {
		t.Errorf("directory contains %q, want %q", got, want)
	}
}

// watchedSource is a Source that calls onNext before every batch of entries.
type watchedSource struct {
	Source
	onNext func()
}

func (s watchedSource) Next(dst []store.Entry) []store.Entry {
	s.onNext()
	return s.Source.Next(dst)
}
