//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover backup.Take, which downloads a snapshot of each partition in pieces and writes
// one file per partition plus the manifest BACKUP.json. Most tests back up a real node to an
// in-memory file system, using these helpers:
//   - serve(t, n) starts a node with n partitions (shards of the key space) and returns a client.
//   - fill(t, db, n) stores n keys and returns them.
//   - open opens and verifies a backup, contents returns its keys and values, and checkEntries
//     compares them with the expected ones.
//   - withHook wraps a client so that a function runs before each request for a piece of a
//     snapshot. If the function returns true, its reply or error replaces the server's.
//   - CrashClone copies the file system as a power loss would leave it.

func TestBackup_ContainsAllEntries(t *testing.T) {
	for name, options := range map[string][]func(*vegadb.Config){
		"in memory": nil,
		"on disk":   {func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() }},
	} {
		t.Run(name, func(t *testing.T) {
			db := serve(t, 5, options...)
			want := fill(t, db, 500)
			fs := vfs.NewMem()
			var last backup.Progress
			m, err := backup.Take(t.Context(), db, backup.Local(fs, "/backups/one"), backup.Options{Parallel: 3, Program: "test", Progress: func(p backup.Progress) {
				if p.Bytes < last.Bytes || p.Partitions < last.Partitions || p.Of != 5 {
					t.Errorf("progress = %+v after %+v, want it to increase toward 5 partitions", p, last)
				}
				last = p
			}})
			if err != nil {
				t.Fatal(err)
			}
			if m.Entries != 500 || len(m.Files) != 5 || last.Partitions != 5 || last.Bytes != m.Bytes || m.Completed.IsZero() {
				t.Errorf("manifest = %+v, final progress = %+v; want a completed backup of 500 "+
					"entries in 5 files", m, last)
			}
			b := open(t, fs, "/backups/one")
			checkEntries(t, contents(t, b), want)
			expiring := 0
			for e := range b.All(t.Context()) {
				if e.ExpireAt != 0 {
					expiring++
				}
			}
			// fill gives every seventh of the 500 entries an expiration time.
			if expiring != 72 {
				t.Errorf("%d entries have an expiration time, want 72", expiring)
			}
			names, err := fs.List("/backups/one")
			// There is one file per partition, plus the manifest.
			if err != nil || len(names) != 6 {
				t.Errorf("backup files = %v, %v; want 6 files", names, err)
			}
		})
	}
}

func TestBackup_EmptyClusterCanBeBackedUp(t *testing.T) {
	db := serve(t, 3)
	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	checkEntries(t, contents(t, open(t, fs, "/b")), nil)
}

func TestBackup_NothingIsOverwritten(t *testing.T) {
	db := serve(t, 2)
	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	for _, resume := range []bool{false, true} {
		if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{Resume: resume}); !errors.Is(err, backup.ErrComplete) {
			t.Errorf("Take over a complete backup with Resume = %v returned %v, want ErrComplete", resume, err)
		}
	}
	if err := fs.MkdirAll("/other/photos"); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/other"), backup.Options{Resume: true}); !errors.Is(err, backup.ErrNotEmpty) {
		t.Errorf("Take into a directory with other files = %v, want ErrNotEmpty", err)
	}
	if _, err := backup.Open(backup.Local(fs, "/other")); !errors.Is(err, backup.ErrNoBackup) {
		t.Errorf("Open of a directory with other files = %v, want ErrNoBackup", err)
	}
	if _, err := backup.Open(backup.Local(fs, "/nowhere")); !errors.Is(err, backup.ErrNoBackup) {
		t.Errorf("Open of a missing directory = %v, want ErrNoBackup", err)
	}
}

// interruptBackup starts a backup of six partitions in /b and cancels it after three files are
// complete.
func interruptBackup(t *testing.T, db backup.Cluster, fs vfs.FS) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := backup.Take(ctx, withHook(db, func(partition int, body *wire.BackupBody, _ *wire.Response) (bool, error) {
		if partition == 3 && body.Offset > 0 {
			cancel()
		}
		return false, nil
	}), backup.Local(fs, "/b"), backup.Options{Parallel: 1})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

// resume completes the backup in /b and returns the partitions that it requested.
func resume(t *testing.T, db backup.Cluster, fs vfs.FS) string {
	t.Helper()
	var mu sync.Mutex
	requested := map[int]bool{}
	_, err := backup.Take(t.Context(),
		withHook(db, func(partition int, _ *wire.BackupBody, _ *wire.Response) (bool, error) {
			mu.Lock()
			defer mu.Unlock()
			requested[partition] = true
			return false, nil
		}), backup.Local(fs, "/b"), backup.Options{Resume: true})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(slices.Sorted(maps.Keys(requested)))
}

func TestBackup_InterruptedBackupIsDetectedAndResumed(t *testing.T) {
	db := serve(t, 6)
	want := fill(t, db, 600)
	fs := vfs.NewMem()
	interruptBackup(t, db, fs)
	if _, err := backup.Open(backup.Local(fs, "/b")); !errors.Is(err, backup.ErrIncomplete) || !strings.Contains(err.Error(), "3 of 6 partitions") {
		t.Errorf("Open = %v, want ErrIncomplete with 3 of 6 partitions", err)
	}
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{}); !errors.Is(err, backup.ErrIncomplete) {
		t.Errorf("Take without Resume = %v, want ErrIncomplete", err)
	}
	execute(t, db, "SET", "late", "1") // after the backup's point in time
	if requested := resume(t, db, fs); requested != "[3 4 5]" {
		t.Errorf("the resumed backup requested partitions %s, want [3 4 5]", requested)
	}
	checkEntries(t, contents(t, open(t, fs, "/b")), want)
}

func TestBackup_ResumeStartsOverIfASnapshotIsGone(t *testing.T) {
	db := serve(t, 6)
	want := fill(t, db, 600)
	fs := vfs.NewMem()
	interruptBackup(t, db, fs)
	// Corrupt a finished file. The node has already released the snapshot that it came from.
	flipBit(t, fs, "/b/partition-00001.snap", 200)
	for key := range want {
		want[key] = "new"
		execute(t, db, "SET", key, "new")
	}
	if requested := resume(t, db, fs); requested != "[0 1 2 3 4 5]" {
		t.Errorf("the resumed backup requested partitions %s, want all six", requested)
	}
	checkEntries(t, contents(t, open(t, fs, "/b")), want)
}

func TestBackup_ResumesOnlyFromTheSameCluster(t *testing.T) {
	fs := vfs.NewMem()
	ctx, cancel := context.WithCancel(t.Context())
	_, err := backup.Take(ctx, withHook(serve(t, 2), func(p int, _ *wire.BackupBody, _ *wire.Response) (bool, error) {
		if p == 1 {
			cancel()
		}
		return false, nil
	}), backup.Local(fs, "/b"), backup.Options{Parallel: 1})
	if err == nil {
		t.Fatal("Take succeeded, want it to be interrupted")
	}
	if _, err := backup.Take(t.Context(), serve(t, 2), backup.Local(fs, "/b"), backup.Options{Resume: true}); err == nil || !strings.Contains(err.Error(), "choose another directory") {
		t.Errorf("resuming from another server returned %v, want an error that suggests another directory", err)
	}
}

// The hook injects the replies that a backup sees during leader changes: NotFound (the new leader
// does not have the snapshot), Busy and Unavailable. The backup must retry and be complete.
func TestBackup_SurvivesLeaderChanges(t *testing.T) {
	t.Parallel()
	// Use a real disk, to check that the files of an abandoned backup do not block a new one.
	db := serve(t, 3, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() })
	want := fill(t, db, suite.Size(180, 300))
	fs := vfs.NewMem()
	var n, notFound, busy atomic.Int64
	_, err := backup.Take(t.Context(),
		withHook(db, func(_ int, body *wire.BackupBody, reply *wire.Response) (bool, error) {
			// Fail every ninth, fourth and fifth request. NotFound applies only once a download has
			// begun, and at most six times, so that the backup can finish.
			switch i := n.Add(1); {
			case body.Offset > 0 && i%9 == 0 && notFound.Load() < 6:
				notFound.Add(1)
				*reply = wire.Response{Status: wire.NotFound}
				return true, nil
			case i%4 == 0:
				busy.Add(1)
				*reply = wire.Response{Status: wire.Busy, Body: []byte("busy")}
				return true, nil
			case i%5 == 0:
				return true, &client.Error{Status: client.Status(wire.Unavailable)}
			}
			return false, nil
		}), backup.Local(fs, "/b"), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if notFound.Load() == 0 || busy.Load() == 0 {
		t.Fatal("not every kind of failure was injected, so the test did not exercise retries")
	}
	checkEntries(t, contents(t, open(t, fs, "/b")), want)
}

func TestBackup_FailsWhenAPartitionCannotBeServed(t *testing.T) {
	db := serve(t, 3)
	for name, respond := range map[string]func(reply *wire.Response) error{
		"no leader":     func(*wire.Response) error { return &client.Error{Status: client.Status(wire.Unavailable)} },
		"no permission": func(r *wire.Response) error { *r = wire.Response{Status: wire.PermissionDenied}; return nil },
		"disk full": func(r *wire.Response) error {
			*r = wire.Response{Status: wire.Internal, Body: []byte("no space")}
			return nil
		},
		// The remaining servers misbehave: they lose every snapshot, send an undecodable reply,
		// send bytes that are not a snapshot, or send an empty snapshot.
		"forgetful": func(r *wire.Response) error { *r = wire.Response{Status: wire.NotFound}; return nil },
		"nonsense":  func(r *wire.Response) error { *r = wire.Response{Status: wire.OK, Body: []byte("x")}; return nil },
		"not a file": func(r *wire.Response) error {
			*r = wire.Response{Status: wire.OK, Body: encodePiece(7, 3, "abc")}
			return nil
		},
		"empty": func(r *wire.Response) error {
			*r = wire.Response{Status: wire.OK, Body: encodePiece(7, 0, "")}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			_, err := backup.Take(t.Context(),
				withHook(db, func(p int, _ *wire.BackupBody, reply *wire.Response) (bool, error) {
					return p == 1, respond(reply)
				}), backup.Local(fs, "/b"), backup.Options{RetryTimeout: time.Millisecond, Parallel: 1})
			if err == nil || !strings.Contains(err.Error(), "partition 1: ") {
				t.Errorf("Take returned %v, want an error that names partition 1", err)
			}
			if _, err := backup.Open(backup.Local(fs, "/b")); !errors.Is(err, backup.ErrIncomplete) {
				t.Errorf("Open = %v, want ErrIncomplete", err)
			}
			names, err := fs.List("/b")
			if err != nil || strings.Contains(strings.Join(names, " "), "partition-00001") {
				t.Errorf("backup files = %v, %v; want no file for partition 1", names, err)
			}
		})
	}
}

// encodePiece returns the body of a BACKUP reply that carries data from a snapshot of the given
// size.
func encodePiece(token, size uint64, data string) []byte {
	p := wire.BackupPiece{Token: token, Size: size}
	return append(p.AppendHeader(nil), data...)
}

func TestBackup_FailedStartLeavesNothing(t *testing.T) {
	db := serve(t, 2)
	fs := vfs.NewMem()
	if err := fs.MkdirAll("/there"); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/there", "/new"} {
		_, err := backup.Take(t.Context(),
			withHook(db, func(_ int, _ *wire.BackupBody, reply *wire.Response) (bool, error) {
				*reply = wire.Response{Status: wire.PermissionDenied}
				return true, nil
			}), backup.Local(fs, dir), backup.Options{})
		if !errors.Is(err, client.ErrPermission) {
			t.Errorf("Take to %s returned %v, want ErrPermission", dir, err)
		}
		if _, err := backup.Open(backup.Local(fs, dir)); !errors.Is(err, backup.ErrNoBackup) {
			t.Errorf("Open(%s) = %v, want ErrNoBackup", dir, err)
		}
	}
	// A directory that existed before must remain, but one that Take created must be removed.
	if _, err := fs.Stat("/there"); err != nil {
		t.Error(err)
	}
	if _, err := fs.Stat("/new"); err == nil {
		t.Error("the failed backup left its new directory behind")
	}
}

// The test simulates a power loss before each disk change of a backup that fails to start. No
// leftover file may make a later backup.Take mistake the directory for someone else's.
func TestBackup_FailedStartCanBeRetriedAfterPowerLoss(t *testing.T) {
	t.Parallel()
	db := serve(t, 2)
	denied := withHook(db, func(_ int, _ *wire.BackupBody, reply *wire.Response) (bool, error) {
		*reply = wire.Response{Status: wire.PermissionDenied}
		return true, nil
	})
	seed := int64(suite.Seed(t))
	rng := rand.New(rand.NewSource(seed))
	for range 20 {
		disk := vfs.NewMem()
		var clones []*vfs.Mem
		fs := vfs.Inject(disk, func(op vfs.Op) error {
			if op.Kind.Changes() {
				clones = append(clones, disk.CrashClone(rng))
			}
			return nil
		})
		if _, err := backup.Take(t.Context(), denied, backup.Local(fs, "/b"), backup.Options{}); !errors.Is(err,
			client.ErrPermission) {
			t.Fatal(err)
		}
		for i, clone := range clones {
			if _, err := backup.Take(t.Context(), db, backup.Local(clone, "/b"), backup.Options{Resume: true}); err != nil {
				t.Fatalf("seed %d, crash %d: Take failed: %v", seed, i, err)
			}
		}
	}
}

// The test simulates a power loss before each disk change. The backup must then be either complete
// and intact, or recognizably incomplete.
func TestBackup_PowerLossLeavesACompleteBackupOrNone(t *testing.T) {
	db := serve(t, 3)
	want := fill(t, db, 50)
	disk := vfs.NewMem()
	seed := int64(suite.Seed(t))
	rng := rand.New(rand.NewSource(seed))
	var clones []*vfs.Mem
	recordCrash := func() {
		// Record two outcomes: one loses all unsynced changes, and the other keeps a random subset.
		clones = append(clones, disk.CrashClone(nil), disk.CrashClone(rng))
	}
	fs := vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind.Changes() {
			recordCrash()
		}
		return nil
	})
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/backups/b"), backup.Options{Parallel: 1}); err != nil {
		t.Fatal(err)
	}
	recordCrash()
	finished := 0
	for i, clone := range clones {
		b, err := backup.Open(backup.Local(clone, "/backups/b"))
		if errors.Is(err, backup.ErrIncomplete) || errors.Is(err, backup.ErrNoBackup) {
			// An incomplete backup must be resumable. Check a sample of them.
			if i%5 == 0 {
				if _, err := backup.Take(t.Context(), db, backup.Local(clone, "/backups/b"), backup.Options{Resume: true}); err != nil {
					t.Fatalf("seed %d, crash %d: resuming failed: %v", seed, i, err)
				}
				checkEntries(t, contents(t, open(t, clone, "/backups/b")), want)
			}
			continue
		}
		if err != nil {
			t.Fatalf("seed %d, crash %d: Open failed: %v", seed, i, err)
		}
		finished++
		if problems, err := b.Verify(t.Context(), nil); err != nil || len(problems) > 0 {
			t.Fatalf("seed %d, crash %d: Verify = %v, %v; want no problems", seed, i, problems, err)
		}
		checkEntries(t, contents(t, b), want)
	}
	// At least the two clones made after Take returned must be complete.
	if finished < 2 {
		t.Errorf("%d of %d crashes left a complete backup, want at least 2", finished, len(clones))
	}
}

func TestBackup_FullDiskIsReportedAndLeavesNoCompleteBackup(t *testing.T) {
	db := serve(t, 3)
	fill(t, db, 2000)
	m, err := backup.Take(t.Context(), db, backup.Local(vfs.NewMem(), "/b"), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMem()
	// Let the disk fill up halfway through the last partition's file.
	disk.SetLimit(m.Files[0].Bytes + m.Files[1].Bytes + m.Files[2].Bytes/2)
	if _, err := backup.Take(t.Context(), db, backup.Local(disk, "/b"), backup.Options{Parallel: 1}); err == nil || !strings.Contains(err.Error(), "no space") {
		t.Errorf("Take on a full disk returned %v, want an error about space", err)
	}
	if _, err := backup.Open(backup.Local(disk, "/b")); !errors.Is(err, backup.ErrIncomplete) {
		t.Errorf("Open = %v, want ErrIncomplete", err)
	}
}

func TestBackup_CorruptionErrorsNameTheFile(t *testing.T) {
	db := serve(t, 3)
	fill(t, db, 300)
	intact := vfs.NewMem()
	if _, err := backup.Take(t.Context(), db, backup.Local(intact, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	otherCluster := vfs.NewMem()
	if _, err := backup.Take(t.Context(), serve(t, 3), backup.Local(otherCluster, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	const victim = "/b/partition-00001.snap"
	size := func(fs vfs.FS) int64 {
		info, err := fs.Stat(victim)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size
	}
	for name, corrupt := range map[string]func(fs *vfs.Mem) error{
		"header bit flip": func(fs *vfs.Mem) error { flipBit(t, fs, victim, 20); return nil },
		"middle bit flip": func(fs *vfs.Mem) error { flipBit(t, fs, victim, size(fs)/2); return nil },
		"footer bit flip": func(fs *vfs.Mem) error { flipBit(t, fs, victim, size(fs)-3); return nil },
		"truncated":       func(fs *vfs.Mem) error { return truncate(fs, victim, size(fs)-1) },
		"empty":           func(fs *vfs.Mem) error { return truncate(fs, victim, 0) },
		"missing":         func(fs *vfs.Mem) error { return fs.Remove(victim) },
		"wrong partition": func(fs *vfs.Mem) error { return copyFile(fs, victim, fs, "/b/partition-00002.snap") },
		"wrong cluster":   func(fs *vfs.Mem) error { return copyFile(fs, victim, otherCluster, victim) },
		"trailing bytes":  func(fs *vfs.Mem) error { return truncate(fs, victim, size(fs)+1) },
	} {
		t.Run(name, func(t *testing.T) {
			fs := intact.CrashClone(nil)
			if err := corrupt(fs); err != nil {
				t.Fatal(err)
			}
			b, err := backup.Open(backup.Local(fs, "/b"))
			if err != nil {
				t.Fatal(err)
			}
			problems, err := b.Verify(t.Context(), nil)
			if err != nil || len(problems) != 1 || !errors.Is(problems[0], backup.ErrCorrupt) ||
				strings.Count(problems[0].Error(), victim) != 1 {
				t.Errorf("Verify = %v, %v; want one ErrCorrupt that names the file once", problems, err)
			}
			var last error
			for _, err := range b.All(t.Context()) {
				last = err
			}
			// Unlike Verify, All does not compare the file's size with the manifest, so it may
			// overlook trailing bytes.
			if last == nil && name != "trailing bytes" {
				t.Error("All returned the entries without an error")
			}
		})
	}
}

func truncate(fs vfs.FS, path string, size int64) error {
	f, err := fs.OpenReadWrite(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Truncate(size)
}

// copyFile overwrites path in fs with the contents of source in from.
func copyFile(fs vfs.FS, path string, from vfs.FS, source string) error {
	text, err := readFile(from, source)
	if err != nil {
		return err
	}
	f, err := fs.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(text)
	return err
}

func readFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	text := make([]byte, size)
	_, err = f.ReadAt(text, 0)
	return text, err
}

func TestBackup_RejectsInvalidManifests(t *testing.T) {
	db := serve(t, 2)
	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join("/b", "BACKUP.json")
	// Each case below replaces the first occurrence of from with to in this valid manifest.
	good, err := readFile(fs, path)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		from, to string
		want     error
	}{
		"another format":        {"vega-backup", "tar", backup.ErrCorrupt},
		"a newer version":       {`"version": 1`, `"version": 3`, backup.ErrNewer},
		"no version":            {`"version": 1`, `"version": 0`, backup.ErrCorrupt},
		"no partitions":         {`"partitions": 2`, `"partitions": 0`, backup.ErrCorrupt},
		"too many partitions":   {`"partitions": 2`, `"partitions": 3`, backup.ErrCorrupt},
		"a duplicate partition": {`"partition": 1,`, `"partition": 0,`, backup.ErrCorrupt},
		"a path":                {`"partition-00001.snap"`, `"../partition-00001.snap"`, backup.ErrCorrupt},
		"an invalid cluster ID": {`"cluster_id": "`, `"cluster_id": "x`, backup.ErrCorrupt},
		"an invalid checksum":   {`"sha256": "`, `"sha256": "00`, backup.ErrCorrupt},
		"not JSON":              {`{`, `[`, backup.ErrCorrupt},
		"trailing data":         {"\n}\n", "\n}\n{}", backup.ErrCorrupt},
	} {
		text := strings.Replace(string(good), c.from, c.to, 1)
		if text == string(good) {
			t.Fatalf("%s: the manifest does not contain the text to replace", name)
		}
		f, err := fs.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		f.Close()
		if _, err := backup.Open(backup.Local(fs, "/b")); !errors.Is(err, c.want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: Open returned %v, want %v with the path", name, err, c.want)
		}
	}
}
