package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests loading snapshots at startup and managing the snapshot directory. When a file is
// unusable, LoadAll must fall back to an older one and still report, in MustReach, the highest log
// index that the Raft group is known to have reached.
//
// The tests use these shared helpers:
//   - newMem returns an in-memory file system, and write stores a snapshot in it.
//   - testMeta(g, i) describes the snapshot of group g at log index i, with cluster ID {7} and 64
//     partitions. pathOf(g, i) is its path, and withState(m, n) adds n bytes of group state.
//   - numbered(n) supplies n small entries, and incompressible(n, size, seed) supplies n entries
//     with random values of the given size.
//   - assertNames checks that the directory contains exactly the listed files.
//   - crashEverywhere(t, setup, work, inspect) simulates a power failure at each step of work, and
//     passes the surviving files to inspect.

// fakeTables stands in for the groups' tables. It records the calls to Open and counts the entries
// received by each group's most recently opened Sink.
type fakeTables struct {
	mu     sync.Mutex
	counts map[uint32]int
	opened []Meta
}

func (ts *fakeTables) open(m Meta) (Sink, error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.counts == nil {
		ts.counts = map[uint32]int{}
	}
	ts.counts[m.Group] = 0
	ts.opened = append(ts.opened, m)
	return Each(func(*store.Entry) error {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		ts.counts[m.Group]++
		return nil
	}), nil
}

// flipBit corrupts a file by flipping a bit in the middle.
func flipBit(t *testing.T, fs vfs.FS, path string) {
	t.Helper()
	b := readFile(t, fs, path)
	b[len(b)/2] ^= 1
	writeFileBytes(t, fs, path, b)
}

func TestLoadAll_LoadsNewestSnapshotOfEachGroup(t *testing.T) {
	defer goleak.VerifyNone(t)
	fs := newMem(t)
	groups := []uint32{9, 0, 2, 3, 4, 5} // 9 has no snapshot; results must keep this order
	// Group g gets an old snapshot at index 10 and a newer one at index 100+g, each with as many
	// entries as its index.
	for _, g := range groups[1:] {
		write(t, fs, testMeta(g, 10), numbered(10))
		write(t, fs, withState(testMeta(g, 100+uint64(g)), 50), numbered(100+int(g)))
	}
	write(t, fs, testMeta(77, 5), numbered(5)) // not requested
	var ts fakeTables
	var lastDone, lastTotal int64
	loaded, err := LoadAll(context.Background(), fs, testDir, groups, LoadOptions{
		Workers: 3, Open: ts.open, Cluster: [16]byte{7}, Partitions: 64,
		Progress: func(done, total int64) {
			if done < lastDone || done > total {
				t.Errorf("Progress(%d, %d) after %d bytes were done, want done to increase up to the total",
					done, total, lastDone)
			}
			lastDone = done
			lastTotal = total
		},
	})
	check(t, err)
	if lastDone != lastTotal || lastDone == 0 {
		t.Errorf("final progress = %d of %d, want it complete and nonzero", lastDone, lastTotal)
	}
	for i, g := range groups {
		l := loaded[i]
		want := withState(testMeta(g, 100+uint64(g)), 50)
		want.Entries = want.Index
		if g == 9 {
			if l.Group != 9 || l.Path != "" || !equalMeta(l.Meta, Meta{}) || l.MustReach != 0 {
				t.Errorf("result for a group without a snapshot = %+v, want it empty", l)
			}
			continue
		}
		if l.Group != g || !equalMeta(l.Meta, want) || l.Path != pathOf(g, want.Index) || l.MustReach != want.Index || l.Problems != nil {
			t.Errorf("result for group %d = %+v, want the snapshot at index %d and no problems", g, l, want.Index)
		}
		if ts.counts[g] != int(want.Entries) {
			t.Errorf("group %d received %d entries, want %d", g, ts.counts[g], want.Entries)
		}
	}
	// Open is called once for each requested group that has a snapshot.
	if len(ts.opened) != 5 {
		t.Errorf("Open was called %d times, want 5", len(ts.opened))
	}
	for _, m := range ts.opened {
		if len(m.State) != 50 {
			t.Errorf("group %d was opened with %d bytes of state, want 50", m.Group, len(m.State))
		}
	}
}

func TestLoadAll_RenamesCorruptFileAndFallsBack(t *testing.T) {
	fs := newMem(t)
	for _, i := range []uint64{10, 600, 700} {
		write(t, fs, testMeta(1, i), incompressible(int(i), 700, 1))
	}
	// Corrupt the two newest snapshots, which leaves only the one at index 10.
	flipBit(t, fs, pathOf(1, 700))
	flipBit(t, fs, pathOf(1, 600))
	var ts fakeTables
	var done, total int64
	loaded, err := LoadAll(context.Background(), fs, testDir, []uint32{1}, LoadOptions{
		Open: ts.open, Progress: func(d, n int64) { done, total = d, n },
	})
	check(t, err)
	l := loaded[0]
	if l.Meta.Index != 10 || ts.counts[1] != 10 || l.MustReach != 700 {
		t.Errorf("loaded %+v with %d entries, want index 10 with 10 entries and MustReach 700", l, ts.counts[1])
	}
	if done != total {
		t.Errorf("final progress = %d of %d, want it complete", done, total)
	}
	if len(l.Problems) != 2 {
		t.Fatalf("Problems = %v, want 2", l.Problems)
	}
	for i, index := range []uint64{700, 600} {
		p := l.Problems[i]
		if p.Path != pathOf(1, index) || p.Aside != p.Path+".bad" || !errors.Is(p.Err, ErrCorrupt) ||
			!strings.Contains(p.String(), FileName(1, index)+".bad") {
			t.Errorf("Problems[%d] = %v, want the snapshot at index %d renamed as corrupt", i, p, index)
		}
	}
	assertNames(t, fs, FileName(1, 10), FileName(1, 600)+".bad", FileName(1, 700)+".bad")

	// The next startup reports no problems, but still knows which index the group had reached.
	loaded, err = LoadAll(context.Background(), fs, testDir, []uint32{1}, LoadOptions{Open: ts.open})
	check(t, err)
	if l := loaded[0]; l.Meta.Index != 10 || l.MustReach != 700 || l.Problems != nil {
		t.Errorf("second LoadAll() = %+v, want index 10, MustReach 700 and no problems", l)
	}
}

func TestLoadAll_ReportsMustReachWhenAllSnapshotsAreCorrupt(t *testing.T) {
	fs := newMem(t)
	write(t, fs, testMeta(1, 50), numbered(50))
	flipBit(t, fs, pathOf(1, 50))
	loaded, err := LoadAll(context.Background(), fs, testDir, []uint32{1}, LoadOptions{Open: discardEntries})
	check(t, err)
	if l := loaded[0]; l.Path != "" || l.Meta.Index != 0 || l.MustReach != 50 || len(l.Problems) != 1 {
		t.Errorf("LoadAll() = %+v, want no snapshot, MustReach 50 and one problem", l)
	}
}

func TestLoadAll_SettingAsideKeepsEarlierBadFiles(t *testing.T) {
	fs := newMem(t)
	for _, want := range []string{".bad", ".bad.2", ".bad.3"} {
		write(t, fs, testMeta(1, 50), numbered(50))
		to, err := SetAside(fs, pathOf(1, 50))
		check(t, err)
		if to != pathOf(1, 50)+want {
			t.Errorf("SetAside() = %s, want suffix %s", to, want)
		}
		if g, i, ok := parseBadName(FileName(1, 50) + want); !ok || g != 1 || i != 50 {
			t.Errorf("parseBadName does not recognize the suffix %s", want)
		}
	}
	assertNames(t, fs, FileName(1, 50)+".bad", FileName(1, 50)+".bad.2", FileName(1, 50)+".bad.3")
}

func TestLoadAll_SkipsUnreadableFileWithoutRenaming(t *testing.T) {
	fs := newMem(t)
	write(t, fs, testMeta(1, 10), numbered(10))
	write(t, fs, testMeta(1, 20), numbered(20))
	broken := vfs.Inject(fs, func(op vfs.Op) error {
		// Fail the read of the first block, after the header and footer have been accepted.
		if op.Kind == vfs.OpRead && op.Name == pathOf(1, 20) && op.Off == headerBytes {
			return syscall.EIO
		}
		return nil
	})
	loaded, err := LoadAll(context.Background(), broken, testDir, []uint32{1}, LoadOptions{Open: discardEntries})
	check(t, err)
	l := loaded[0]
	if l.Meta.Index != 10 || l.MustReach != 20 || len(l.Problems) != 1 || l.Problems[0].Aside != "" || !errors.Is(l.Problems[0].Err, syscall.EIO) {
		t.Errorf("LoadAll() = %+v, want index 10, MustReach 20 and one EIO problem with no rename", l)
	}
	assertNames(t, fs, FileName(1, 10), FileName(1, 20))
}

func TestLoadAll_OtherErrorsAbortWithoutRenaming(t *testing.T) {
	bumpVersion := func(fs vfs.FS) {
		b := readFile(t, fs, pathOf(1, 20))
		binary.LittleEndian.PutUint32(b[8:], formatVersion+1)
		binary.LittleEndian.PutUint32(b[headerCRCOff:], crc32.Checksum(b[:headerCRCOff], castagnoli))
		writeFileBytes(t, fs, pathOf(1, 20), b)
	}
	errFull := errors.New("memory limit")
	for name, c := range map[string]struct {
		prepare func(vfs.FS)
		options LoadOptions
		want    error
	}{
		"a newer version":       {prepare: bumpVersion, options: LoadOptions{Open: discardEntries}, want: ErrVersion},
		"another cluster":       {options: LoadOptions{Open: discardEntries, Cluster: [16]byte{8}}, want: ErrForeign},
		"other partition count": {options: LoadOptions{Open: discardEntries, Partitions: 32}, want: ErrForeign},
		"open fails": {options: LoadOptions{Open: func(Meta) (Sink, error) { return nil, errFull }},
			want: errFull},
		"the sink fails": {options: LoadOptions{Open: func(Meta) (Sink, error) {
			return Each(func(*store.Entry) error { return errFull }), nil
		}}, want: errFull},
	} {
		t.Run(name, func(t *testing.T) {
			defer goleak.VerifyNone(t)
			fs := newMem(t)
			write(t, fs, testMeta(1, 10), numbered(10))
			write(t, fs, testMeta(1, 20), numbered(20))
			if c.prepare != nil {
				c.prepare(fs)
			}
			if _, err := LoadAll(context.Background(), fs, testDir, []uint32{1, 2, 3}, c.options); !errors.Is(err, c.want) {
				t.Errorf("LoadAll() = %v, want %v", err, c.want)
			}
			assertNames(t, fs, FileName(1, 10), FileName(1, 20))
		})
	}
}

func TestLoadAll_StopsWhenCanceled(t *testing.T) {
	defer goleak.VerifyNone(t)
	fs := newMem(t)
	for g := range uint32(8) {
		write(t, fs, testMeta(g, 20), numbered(20))
	}
	ctx, cancel := context.WithCancel(context.Background())
	_, err := LoadAll(ctx, fs, testDir, []uint32{0, 1, 2, 3, 4, 5, 6, 7}, LoadOptions{Workers: 2, Open: func(Meta) (Sink, error) {
		cancel()
		return Each(func(*store.Entry) error { return nil }), nil
	}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("LoadAll() = %v, want context.Canceled", err)
	}
}

func TestList_SortsByGroupThenNewestFirst(t *testing.T) {
	fs := newMem(t)
	// Each pair is a group and a log index.
	for _, at := range [][2]uint64{{2, 5}, {1, 7}, {1, 100}, {2, 50}, {100_000, 1}} {
		write(t, fs, testMeta(uint32(at[0]), at[1]), numbered(int(at[1])))
	}
	// List must ignore these names. The index in the last one is 2^64, which overflows.
	for _, other := range []string{"notes", "p1-2.snap", FileName(1, 7) + ".tmp", FileName(1, 7) + ".bad", "p00001-18446744073709551616.snap"} {
		writeFileBytes(t, fs, testDir+"/"+other, []byte("x"))
	}
	// A corrupt file with a valid name is listed, with Err set.
	writeFileBytes(t, fs, pathOf(1, 50), []byte("x"))
	infos, err := List(fs, testDir)
	check(t, err)
	var got [][2]uint64
	for _, i := range infos {
		got = append(got, [2]uint64{uint64(i.Group), i.Index})
		if bad := i.Index == 50 && i.Group == 1; bad != (i.Err != nil) {
			t.Errorf("%s: Err = %v, want an error: %v", i.Path, i.Err, bad)
		}
	}
	if want := [][2]uint64{{1, 100}, {1, 50}, {1, 7}, {2, 50}, {2, 5}, {100_000, 1}}; !slices.Equal(got, want) {
		t.Errorf("List() = %v, want %v", got, want)
	}
}

func TestLoadAll_JoinIndexIsOldestRetainedSnapshot(t *testing.T) {
	infos := []Info{
		{Meta: Meta{Group: 1, Index: 100}},
		{Meta: Meta{Group: 1, Index: 50}, Err: ErrCorrupt},
		{Meta: Meta{Group: 1, Index: 7}},
		{Meta: Meta{Group: 1, Index: 3}},
		{Meta: Meta{Group: 2, Index: 60}, Err: ErrCorrupt},
		{Meta: Meta{Group: 2, Index: 50}},
	}
	for _, tc := range []struct {
		group uint32
		keep  int
		want  uint64
	}{
		// For example, {1, 2, 7} means that group 1 keeps two snapshots. They are at 100 and 7,
		// because 50 is corrupt, so the log may be truncated up to 7. A result of 0 means that
		// there are too few valid snapshots to truncate.
		{1, 1, 100}, {1, 2, 7}, {1, 3, 3}, {1, 4, 0}, {1, 0, 100},
		{2, 1, 50}, {2, 2, 0}, // only one valid snapshot, so the log is the fallback
		{3, 1, 0}, {3, 2, 0},
	} {
		if got := JoinIndex(infos, tc.group, tc.keep); got != tc.want {
			t.Errorf("JoinIndex(group %d, keep %d) = %d, want %d", tc.group, tc.keep, got, tc.want)
		}
	}
}

// The newest file of group 1 is corrupt. Prune must neither remove it nor count it as one of the
// snapshots to keep.
func TestPrune_KeepsTheNewestGoodOnes(t *testing.T) {
	fs := newMem(t)
	for _, i := range []uint64{1, 2, 3, 4} {
		write(t, fs, testMeta(1, i), numbered(1))
	}
	write(t, fs, testMeta(2, 1), numbered(1))
	writeFileBytes(t, fs, pathOf(1, 4), []byte("damaged"))
	check(t, Prune(fs, testDir, 1, 2, fs.Remove))
	assertNames(t, fs, FileName(1, 2), FileName(1, 3), FileName(1, 4), FileName(2, 1))
	check(t, Prune(fs, testDir, 1, 1, fs.Remove))
	assertNames(t, fs, FileName(1, 3), FileName(1, 4), FileName(2, 1))
	// Once a newer snapshot has replaced the corrupt file, it would only waste space and retain
	// deleted values.
	write(t, fs, testMeta(1, 5), numbered(1))
	check(t, Prune(fs, testDir, 1, 1, func(path string) error { return fs.Rename(path, path+".base") }))
	assertNames(t, fs, FileName(1, 3)+".base", FileName(1, 5), FileName(2, 1))
}

func TestDrop_RemovesAllFilesOfOnlyOneGroup(t *testing.T) {
	fs := newMem(t)
	keep := []string{FileName(0, 4), FileName(11, 2), FileName(11, 3) + ".bad", "mine.tmp", FileName(11, 5) + ".tmp"}
	drop := []string{FileName(1, 4), FileName(1, 2), FileName(1, 3) + ".bad", FileName(1, 3) + ".bad.2", FileName(1, 5) + ".tmp", receivedName(1, 9, [8]byte{7})}
	for _, n := range slices.Concat(keep, drop) {
		writeFileBytes(t, fs, testDir+"/"+n, []byte("x"))
	}
	check(t, Drop(fs, testDir, 1))
	check(t, Drop(fs, testDir, 1))
	slices.Sort(keep)
	// The removal must survive a power failure, and repeating it must be harmless.
	assertNames(t, fs.CrashClone(nil), keep...)
	// A failed removal is reported.
	failure := errors.New("disk")
	broken := vfs.Inject(fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove {
			return failure
		}
		return nil
	})
	if err := Drop(broken, testDir, 11); !errors.Is(err, failure) || !strings.Contains(err.Error(), "group 11") {
		t.Errorf("Drop() = %v, want the injected error and the group number", err)
	}
}

func TestDrop_CanBeRetriedAfterCrash(t *testing.T) {
	crashEverywhere(t,
		func(fs vfs.FS) {
			for i := uint64(60); i <= 62; i++ {
				write(t, fs, testMeta(1, i), numbered(int(i)))
			}
		},
		func(fs vfs.FS) error { return Drop(fs, testDir, 1) },
		func(at string, crashed vfs.FS) {
			check(t, Drop(crashed, testDir, 1))
			assertNames(t, crashed)
		})
}

func TestClean_RemovesOnlyUnfinishedSnapshots(t *testing.T) {
	fs := newMem(t)
	write(t, fs, testMeta(1, 2), numbered(2))
	keep := []string{"mine.tmp", "p1.tmp", FileName(1, 1) + ".bad", FileName(1, 2)}
	for _, n := range append([]string{FileName(1, 3) + ".tmp"}, keep[:3]...) {
		writeFileBytes(t, fs, testDir+"/"+n, []byte("x"))
	}
	check(t, Clean(fs, testDir))
	slices.Sort(keep)
	assertNames(t, fs, keep...)
}

func TestNames_AreParsedStrictly(t *testing.T) {
	for _, at := range [][2]uint64{{0, 0}, {1, 1}, {99_999, 5}, {100_000, 7}, {1<<32 - 1, 1<<64 - 1}} {
		g, i, ok := ParseName(FileName(uint32(at[0]), at[1]))
		if !ok || uint64(g) != at[0] || i != at[1] {
			t.Errorf("ParseName(FileName(%v)) = %d, %d, %v, want the same group and index", at, g, i, ok)
		}
	}
	// Each name differs from the canonical form, for example in its padding or case. The last one
	// has group 2^32.
	for _, name := range []string{"", "p", ".snap", "p-.snap", "p00001-1.snap", "p+0001-00000000000000000001.snap", "p00001-00000000000000000001.snap ",
		"q00001-00000000000000000001.snap", "p00001-00000000000000000001.SNAP", "p4294967296-00000000000000000001.snap"} {
		if _, _, ok := ParseName(name); ok {
			t.Errorf("ParseName(%q) succeeded, want failure", name)
		}
	}
	for _, name := range []string{FileName(1, 1), FileName(1, 1) + ".badly", FileName(1, 1) + ".bad.", FileName(1, 1) + ".bad.x", "x.bad"} {
		if _, _, ok := parseBadName(name); ok {
			t.Errorf("parseBadName(%q) succeeded, want failure", name)
		}
	}
}
