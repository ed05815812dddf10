//go:build integration || long

package tools

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// A series is a directory of backups that are named after their start times. backup.TakeNext adds a
// backup to a series and then removes all but the newest ones. Its fourth argument is the number of
// backups to keep.
//
// serve(t, n) starts a node with n partitions (shards of the key space) and returns a client.
// fill(t, db, n) stores n keys, and open fails the test unless a backup is intact. withHook wraps a
// client so that a function runs before each request for a piece of a snapshot. If the function
// returns true, its reply or error replaces the server's.

// daily returns options whose clock is fixed at 04:00 on the given day of January 2030.
func daily(day int) backup.Options {
	return backup.Options{Now: func() time.Time { return time.Date(2030, 1, day, 4, 0, 0, 0, time.UTC) }}
}

// checkSeries checks that /b contains exactly the given backups, and that each is complete and
// intact.
func checkSeries(t *testing.T, fs vfs.FS, want ...string) {
	t.Helper()
	names, err := fs.List("/b")
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == ".lock" })
	if !slices.Equal(names, want) {
		t.Fatalf("backups = %v, want %v", names, want)
	}
	for _, name := range names {
		open(t, fs, filepath.Join("/b", name))
	}
}

func TestSeries_RemovesOldBackupsOnlyAfterANewOneIsComplete(t *testing.T) {
	db := serve(t, 2)
	fs := vfs.NewMem()
	fill(t, db, 10)
	for day := 1; day <= 3; day++ {
		if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 2, daily(day)); err != nil {
			t.Fatal(err)
		}
	}
	checkSeries(t, fs, "2030-01-02T040000Z", "2030-01-03T040000Z")

	// Make the second partition fail, which leaves a partial backup behind.
	failing := withHook(db, func(partition int, _ *wire.BackupBody, reply *wire.Response) (bool, error) {
		*reply = wire.Response{Status: wire.PermissionDenied}
		return partition == 1, nil
	})
	o := daily(4)
	o.Parallel = 1
	path, _, err := backup.TakeNext(t.Context(), failing, backup.Local(fs, "/b"), 1, o)
	if err == nil {
		t.Fatal("TakeNext succeeded, want an error")
	}
	if _, err := backup.Open(path); !errors.Is(err, backup.ErrIncomplete) {
		t.Fatal(err)
	}
	// The failed run asked to keep only one backup, but must not have removed either.
	open(t, fs, "/b/2030-01-02T040000Z")
	open(t, fs, "/b/2030-01-03T040000Z")

	// The next successful run removes both the partial backup and the oldest complete one.
	if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 2, daily(5)); err != nil {
		t.Fatal(err)
	}
	checkSeries(t, fs, "2030-01-03T040000Z", "2030-01-05T040000Z")
}

// Pruning must not remove another server's backup, or a backup that has a custom name.
func TestSeries_LeavesOtherFilesAlone(t *testing.T) {
	db := serve(t, 1)
	otherDB := serve(t, 1)
	fs := vfs.NewMem()
	if _, _, err := backup.TakeNext(t.Context(), otherDB, backup.Local(fs, "/b"), 1, daily(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b/before-the-upgrade"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	for day := 2; day <= 4; day++ {
		if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 1, daily(day)); err != nil {
			t.Fatal(err)
		}
	}
	checkSeries(t, fs, "2030-01-01T040000Z", "2030-01-04T040000Z", "before-the-upgrade")

	// If someone has added a file to an old backup, TakeNext reports it and keeps both the file and
	// the backup.
	if _, err := fs.Create("/b/2030-01-04T040000Z/notes.txt"); err != nil {
		t.Fatal(err)
	}
	path, m, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 1, daily(5))
	if !errors.Is(err, backup.ErrNotEmpty) || m == nil {
		t.Fatalf("TakeNext = %v, %v; want a manifest and ErrNotEmpty", m, err)
	}
	open(t, fs, path.String())
	open(t, fs, "/b/2030-01-04T040000Z")
}

func TestSeries_OneBackupOfASeriesAtATime(t *testing.T) {
	db := serve(t, 1)
	fs := vfs.NewMem()
	// The hook tries to start a second backup while the first is running.
	second := withHook(db, func(int, *wire.BackupBody, *wire.Response) (bool, error) {
		if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 1, daily(2)); !errors.Is(err, backup.ErrRunning) {
			t.Errorf("concurrent TakeNext = %v, want ErrRunning", err)
		}
		return false, nil
	})
	if _, _, err := backup.TakeNext(t.Context(), second, backup.Local(fs, "/b"), 1, daily(1)); err != nil {
		t.Fatal(err)
	}
}

// withoutLock is a Folder that does not support locking, like object storage.
type withoutLock struct{ backup.Folder }

func (withoutLock) Lock() (io.Closer, error) { return nil, errors.ErrUnsupported }

// Without a lock, a second backup can run while the first is incomplete. It must not mistake the
// first for a leftover and remove it.
func TestSeries_WithoutALockLeavesARunningBackupAlone(t *testing.T) {
	db := serve(t, 2)
	fs := vfs.NewMem()
	dir := withoutLock{backup.Local(fs, "/b")}
	takeOn := func(day int) {
		if _, _, err := backup.TakeNext(t.Context(), db, dir, 5, daily(day)); err != nil {
			t.Error(err)
		}
	}
	var once sync.Once
	slow := withHook(db, func(partition int, _ *wire.BackupBody, _ *wire.Response) (bool, error) {
		if partition == 1 {
			once.Do(func() { takeOn(2) })
		}
		return false, nil
	})
	o := daily(1)
	o.Parallel = 1
	if _, _, err := backup.TakeNext(t.Context(), slow, dir, 5, o); err != nil {
		t.Fatal(err)
	}
	checkSeries(t, fs, "2030-01-01T040000Z", "2030-01-02T040000Z")

	// Make the first backup look as if it had never finished.
	if err := dir.Sub("2030-01-01T040000Z").Rename("BACKUP.json", "BACKUP.partial.json"); err != nil {
		t.Fatal(err)
	}
	// A week later, the partial backup is considered abandoned.
	takeOn(9)
	checkSeries(t, fs, "2030-01-02T040000Z", "2030-01-09T040000Z")
}

// The test simulates a power loss before each disk change while a new backup replaces an old one.
// At least one complete backup must always remain.
func TestSeries_PowerLossKeepsACompleteBackup(t *testing.T) {
	db := serve(t, 2)
	disk := vfs.NewMem()
	fill(t, db, 10)
	if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(disk, "/b"), 1, daily(1)); err != nil {
		t.Fatal(err)
	}
	var clones []*vfs.Mem
	fs := vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind.Changes() {
			// Record the disk as a power loss would leave it, without any unsynced changes.
			clones = append(clones, disk.CrashClone(nil))
		}
		return nil
	})
	if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(fs, "/b"), 1, daily(2)); err != nil {
		t.Fatal(err)
	}
	for i, clone := range clones {
		complete := 0
		for day := 1; day <= 2; day++ {
			b, err := backup.Open(backup.Local(clone, fmt.Sprintf("/b/2030-01-%02dT040000Z", day)))
			if errors.Is(err, backup.ErrIncomplete) || errors.Is(err, backup.ErrNoBackup) {
				continue
			}
			if err != nil {
				t.Fatalf("crash %d: Open failed: %v", i, err)
			}
			if problems, err := b.Verify(t.Context(), nil); err != nil || len(problems) > 0 {
				t.Fatalf("crash %d: Verify = %v, %v; want no problems", i, problems, err)
			}
			complete++
		}
		if complete == 0 {
			t.Fatalf("crash %d of %d left no complete backup", i, len(clones))
		}
	}
	// The next run cleans up the leftovers.
	if _, _, err := backup.TakeNext(t.Context(), db, backup.Local(clones[len(clones)-1], "/b"), 1, daily(3)); err != nil {
		t.Fatal(err)
	}
	checkSeries(t, clones[len(clones)-1], "2030-01-03T040000Z")
}

func TestMetrics_DescribeABackup(t *testing.T) {
	begun := time.Unix(1_900_000_000, 0)
	m := backup.Manifest{ClusterID: "2ece69755a3c4f0d8d6a7f0b1c2d3e4f", Begun: begun, Completed: begun.Add(90 * time.Second), Entries: 300_000, Bytes: 36_384_512}
	got := string(m.Metrics())
	want, err := os.ReadFile("testdata/metrics.prom")
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("Metrics() =\n%s\nwant:\n%s", got, want)
	}
}
