package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file checks that a power failure or a disk error never leaves a partial snapshot under its
// final name. The tests use an in-memory file system (newMem). Its CrashClone method returns the
// files that survive a power failure: only synced data if the argument is nil, and otherwise a
// random part of the unsynced data as well. vfs.Inject calls a hook before each disk operation.

// crashSeeds is the number of random power failure outcomes that are tried at each crash point, in
// addition to the one that loses all unsynced data.
const crashSeeds = 12

// crashEverywhere runs work on a disk prepared by setup, and simulates a power failure before every
// operation that modifies the disk and after the last one. It calls inspect with the file system
// that would survive each failure.
func crashEverywhere(
	t *testing.T, setup func(vfs.FS), work func(vfs.FS) error, inspect func(after string, left vfs.FS),
) {
	t.Helper()
	disk := newMem(t)
	setup(disk)
	crash := func(at string) {
		inspect(at, disk.CrashClone(nil))
		for seed := range int64(crashSeeds) {
			inspect(at, disk.CrashClone(rand.New(rand.NewSource(seed))))
		}
	}
	crashPoints := 0
	err := work(vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind.Changes() {
			crashPoints++
			crash("before " + op.Kind.String() + " of " + op.Name)
		}
		return nil
	}))
	check(t, err)
	crash("at the end")
	if crashPoints < 3 {
		t.Errorf("saw %d crash points, want at least 3", crashPoints)
	}
}

// loadNewest simulates startup by calling Clean and LoadAll, and returns the result and the entries
// for group 1.
func loadNewest(t *testing.T, fs vfs.FS) (Loaded, []store.Entry) {
	t.Helper()
	check(t, Clean(fs, testDir))
	var got []store.Entry
	loaded, err := LoadAll(context.Background(), fs, testDir, []uint32{1}, LoadOptions{
		Open: func(Meta) (Sink, error) {
			got = nil
			return Each(func(e *store.Entry) error {
				c := *e
				c.Key = slices.Clone(e.Key)
				c.Value = slices.Clone(e.Value)
				got = append(got, c)
				return nil
			}), nil
		},
	})
	check(t, err)
	if len(loaded[0].Problems) > 0 {
		t.Fatalf("a published file is unusable after a power failure: %v", loaded[0].Problems)
	}
	return loaded[0], got
}

// A power failure at any point during Write must leave one complete snapshot. It must be the new
// one if Write has already returned.
func TestCrash_LeavesTheOldSnapshotOrTheNew(t *testing.T) {
	// Here and below, testMeta(g, i) describes the snapshot of Raft group g at log index i, and
	// withState(m, n) adds n bytes of group state to it. numbered(n) supplies n small entries, and
	// incompressible(n, size, seed) supplies n entries with random values of the given size.
	old := numbered(50)
	next := incompressible(300, 1000, 9)
	oldMeta := withState(testMeta(1, 50), 30)
	nextMeta := withState(testMeta(1, 90), 150_000)
	published := false
	crashEverywhere(t,
		func(fs vfs.FS) { write(t, fs, oldMeta, old) },
		func(fs vfs.FS) error {
			_, err := Write(context.Background(), fs, testDir, nextMeta, next, WriteOptions{})
			published = err == nil
			return err
		},
		func(at string, crashed vfs.FS) {
			l, got := loadNewest(t, crashed)
			switch {
			// The two acceptable outcomes are the intact old snapshot and the intact new one.
			case l.Meta.Index == 50 && !published && equalEntries(got, numbered(50).all) && bytes.Equal(l.Meta.State, oldMeta.State):
			case l.Meta.Index == 90 && bytes.Equal(l.Meta.State, nextMeta.State) && equalEntries(got, incompressible(300, 1000, 9).all):
			default:
				t.Errorf("%s: loaded index %d with %d entries (published: %v), want the complete new "+
					"snapshot, or the old one if not published", at, l.Meta.Index, len(got), published)
			}
		})
}

func TestCrash_WhileRewritingASnapshotLeavesOneCopy(t *testing.T) {
	crashEverywhere(t,
		func(fs vfs.FS) { write(t, fs, testMeta(1, 90), numbered(90)) },
		func(fs vfs.FS) error {
			_, err := Write(context.Background(), fs, testDir, testMeta(1, 90), numbered(90), WriteOptions{})
			return err
		},
		func(at string, crashed vfs.FS) {
			if l, got := loadNewest(t, crashed); l.Meta.Index != 90 || !equalEntries(got, numbered(90).all) {
				t.Errorf("%s: loaded index %d with %d entries, want the complete snapshot at index 90",
					at, l.Meta.Index, len(got))
			}
		})
}

// Group 1 has snapshots at indexes 60 to 63, and Prune is told to keep one. The newest must be
// loadable wherever the power fails.
func TestCrash_WhilePruningLeavesTheNewest(t *testing.T) {
	crashEverywhere(t,
		func(fs vfs.FS) {
			for i := uint64(60); i <= 63; i++ {
				write(t, fs, testMeta(1, i), numbered(int(i)))
			}
		},
		func(fs vfs.FS) error { return Prune(fs, testDir, 1, 1, fs.Remove) },
		func(at string, crashed vfs.FS) {
			if l, got := loadNewest(t, crashed); l.Meta.Index != 63 || !equalEntries(got, numbered(63).all) {
				t.Errorf("%s: loaded index %d with %d entries, want the complete snapshot at index 63",
					at, l.Meta.Index, len(got))
			}
		})
}

// LoadAll sets a corrupt snapshot aside by renaming it to *.bad. The file must survive a power
// failure, because its name is the evidence of how far the group's log had advanced, which LoadAll
// reports as MustReach.
func TestCrash_WhileABadFileIsSetAsideLosesNothing(t *testing.T) {
	crashEverywhere(t,
		func(fs vfs.FS) {
			write(t, fs, testMeta(1, 60), numbered(60))
			info := write(t, fs, testMeta(1, 70), numbered(70))
			b := readFile(t, fs, info.Path)
			// Corrupt the newer snapshot by flipping one bit.
			b[len(b)/2] ^= 4
			writeFileBytes(t, fs, info.Path, b)
		},
		func(fs vfs.FS) error {
			_, err := LoadAll(context.Background(), fs, testDir, []uint32{1}, LoadOptions{Open: discardEntries})
			if err != nil {
				return err
			}
			// Write a newer snapshot and prune. The corrupt file must survive both.
			if _, err := Write(context.Background(), fs, testDir, testMeta(1, 80), numbered(80), WriteOptions{}); err != nil {
				return err
			}
			return Prune(fs, testDir, 1, 1, fs.Remove)
		},
		func(at string, crashed vfs.FS) {
			bad := 0
			names, err := crashed.List(testDir)
			check(t, err)
			for _, n := range names {
				if strings.HasPrefix(n, FileName(1, 70)) {
					bad++
				}
			}
			l, err := LoadAll(context.Background(), crashed, testDir, []uint32{1}, LoadOptions{Open: discardEntries})
			check(t, err)
			// Startup falls back to 60, or loads 80 if that was published. Either way, the corrupt
			// file must still exist under one name, so that recovery knows that it must reach index 70.
			if i := l[0].Meta.Index; (i != 60 && i != 80) || bad != 1 || l[0].MustReach < 70 {
				t.Errorf("%s: got index %d, MustReach %d and %d corrupt files; want index 60 or 80, "+
					"MustReach >= 70 and 1 corrupt file", at, i, l[0].MustReach, bad)
			}
		})
}

// discardEntries is a LoadOptions.Open function that ignores all entries.
func discardEntries(Meta) (Sink, error) { return Each(func(*store.Entry) error { return nil }), nil }

// TestCrash_FailingDiskPublishesNothing fails each disk operation performed by Write in turn, and
// checks that no partial file is left behind.
func TestCrash_FailingDiskPublishesNothing(t *testing.T) {
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
		for n := 0; ; n++ {
			disk := newMem(t)
			write(t, disk, testMeta(1, 50), numbered(50))
			count := 0
			failed := vfs.Op{}
			fs := vfs.Inject(disk, func(op vfs.Op) error {
				if op.Kind == vfs.OpRemove {
					return nil // let cleanup succeed
				}
				if count++; count == n+1 {
					failed = op
					return failure
				}
				return nil
			})
			_, err := Write(context.Background(), fs, testDir, testMeta(1, 90), incompressible(300, 1000, 9), WriteOptions{})
			// n is past Write's last operation, so every operation has been failed once.
			if failed.Kind == 0 {
				check(t, err)
				break
			}
			if !errors.Is(err, failure) || !strings.Contains(err.Error(), testDir) {
				t.Errorf("with %s of %s failing, Write() = %v, want the injected error and the directory name",
					failed.Kind, failed.Name, err)
			}
			want := []string{FileName(1, 50)}
			if failed.Kind == vfs.OpSyncDir {
				want = append(want, FileName(1, 90)) // complete, but possibly not durable
			}
			assertNames(t, disk, want...)
			if l, _ := loadNewest(t, disk); l.Path == "" {
				t.Errorf("with %s of %s failing, no snapshot can be loaded", failed.Kind, failed.Name)
			}
		}
	}
}

func TestCrash_FailedWriteOnFullDiskFreesItsSpace(t *testing.T) {
	disk := newMem(t)
	write(t, disk, testMeta(1, 50), numbered(50))
	used := disk.Used()
	// Leave space for only half of the 400 KB snapshot.
	disk.SetLimit(used + 200_000)
	big := func() *sliceSource { return incompressible(400, 1000, 3) }
	_, err := Write(context.Background(), disk, testDir, testMeta(1, 90), big(), WriteOptions{})
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Write() on a full disk = %v, want ENOSPC", err)
	}
	if disk.Used() != used {
		t.Errorf("disk usage after the failed write = %d bytes, want %d", disk.Used(), used)
	}
	// With enough space, the same write succeeds.
	disk.SetLimit(10 << 20)
	write(t, disk, testMeta(1, 90), big())
	if l, _ := loadNewest(t, disk); l.Meta.Index != 90 {
		t.Errorf("loaded index %d, want 90", l.Meta.Index)
	}
}

// shortReads is a file that returns EOF for block reads, as if it had been truncated after it was
// opened.
type shortReads struct{ vfs.File }

func (f shortReads) ReadAt(b []byte, off int64) (int, error) {
	// Reads of the header (at offset 0) and of the footer still succeed.
	if off > 0 && len(b) > footerBytes {
		return 0, io.EOF
	}
	return f.File.ReadAt(b, off)
}

// shortFS is a file system whose files are shortReads.
type shortFS struct{ vfs.FS }

func (fs shortFS) Open(name string) (vfs.File, error) {
	f, err := fs.FS.Open(name)
	return shortReads{f}, err
}

func TestCrash_FileThatShrinksWhileReadIsNoticed(t *testing.T) {
	fs := newMem(t)
	info := write(t, fs, testMeta(1, 50), numbered(50))
	if _, err := Verify(shortFS{fs}, info.Path); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Verify() = %v, want ErrCorrupt", err)
	}
}
