//go:build unix

package faultfs

import (
	"errors"
	"fmt"
	"maps"
	oldrand "math/rand"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover Cut, which simulates a power failure in a real directory by replaying a journal
// of the operations on it and discarding unsynced data.

// disks applies every operation to both a journaled real directory and an in-memory vfs.Mem, so
// that a test can compare the two.
type disks struct {
	t     *testing.T
	root  string
	real  vfs.FS
	model *vfs.Mem
	// open holds two handles for each open file: [0] on the real disk and [1] on the model.
	open map[string][2]vfs.File
}

func newDisks(t *testing.T) *disks {
	d := &disks{t: t, root: filepath.Join(t.TempDir(), "data"), model: vfs.NewMem(), open: map[string][2]vfs.File{}}
	d.restart()
	d.both(func(fs vfs.FS) error { return fs.MkdirAll(filepath.Join(d.root, "sub")) })
	// The journal treats the root's own directory entry as durable, so make it durable in the model
	// too.
	for dir := d.root; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if err := d.model.SyncDir(filepath.Dir(dir)); err != nil {
			t.Fatal(err)
		}
	}
	d.both(func(fs vfs.FS) error { return fs.SyncDir(d.root) })
	return d
}

// restart simulates killing the process and starting a new one.
func (d *disks) restart() {
	s, err := openJournal(d.root, func(vfs.Op) {})
	if err != nil {
		d.t.Fatal(err)
	}
	for _, f := range d.open {
		f[0].Close()
		f[1].Close()
	}
	clear(d.open)
	d.real = s
}

// both runs do on each disk, and fails the test if only one of them returns an error.
func (d *disks) both(do func(vfs.FS) error) {
	d.t.Helper()
	if a, b := do(d.real), do(d.model); (a == nil) != (b == nil) {
		d.t.Fatalf("the real disk returned %v, the model %v", a, b)
	}
}

// file returns the handles for name on both disks, opening the file if necessary.
func (d *disks) file(name string) (f [2]vfs.File, ok bool) {
	if f, ok := d.open[name]; ok {
		return f, true
	}
	a, errA := d.real.OpenReadWrite(name)
	b, errB := d.model.OpenReadWrite(name)
	if (errA == nil) != (errB == nil) {
		d.t.Fatalf("open %s: the real disk returned %v, the model %v", name, errA, errB)
	}
	if errA == nil {
		d.open[name] = [2]vfs.File{a, b}
	}
	return [2]vfs.File{a, b}, errA == nil
}

// closeFiles closes any open handles for the given names, which are about to be replaced or
// removed.
func (d *disks) closeFiles(names ...string) {
	for _, name := range names {
		if f, ok := d.open[name]; ok {
			f[0].Close()
			f[1].Close()
			delete(d.open, name)
		}
	}
}

// step performs a random operation on both disks and returns a description of it.
func (d *disks) step(rng *rand.Rand) string {
	// Choose among only eight paths (files a to d in two directories), so that operations often hit
	// the same file.
	dir := []string{d.root, filepath.Join(d.root, "sub")}[rng.IntN(2)]
	name := filepath.Join(dir, string(rune('a'+rng.IntN(4))))
	switch kind := rng.IntN(12); kind {
	case 0, 1:
		d.closeFiles(name)
		d.both(func(fs vfs.FS) error {
			f, err := fs.Create(name)
			if err == nil {
				err = f.Close()
			}
			return err
		})
		return "create " + name
	case 2:
		to := filepath.Join(dir, string(rune('a'+rng.IntN(4))))
		d.closeFiles(name, to)
		d.both(func(fs vfs.FS) error { return fs.Rename(name, to) })
		return "rename " + name + " to " + to
	case 3:
		d.closeFiles(name)
		d.both(func(fs vfs.FS) error { return fs.Remove(name) })
		return "remove " + name
	case 4, 5:
		d.both(func(fs vfs.FS) error { return fs.SyncDir(dir) })
		return "sync directory " + dir
	case 6:
		d.restart()
		return "restart"
	case 7:
		size := rng.Int64N(3000)
		if f, ok := d.file(name); ok {
			f[0].Truncate(size)
			f[1].Truncate(size)
		}
		return fmt.Sprintf("truncate %s to %d", name, size)
	case 8, 9:
		if f, ok := d.file(name); ok {
			for _, handle := range f {
				if err := handle.Sync(); err != nil {
					d.t.Fatal(err)
				}
			}
		}
		return "sync " + name
	default:
		data := []byte(strings.Repeat(string(rune('A'+rng.IntN(26))), 1+rng.IntN(1500)))
		off := rng.Int64N(2000)
		if f, ok := d.file(name); ok {
			for _, handle := range f {
				if _, err := handle.WriteAt(data, off); err != nil {
					d.t.Fatal(err)
				}
			}
		}
		return fmt.Sprintf("write %d at %d of %s", len(data), off, name)
	}
}

// contents adds every file under dir to all, keyed by path, and returns all.
func contents(t *testing.T, fs vfs.FS, dir string, all map[string]string) map[string]string {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, base := range names {
		name := filepath.Join(dir, base)
		info, err := fs.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if info.IsDir {
			contents(t, fs, name, all)
			continue
		}
		f, err := fs.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		text := make([]byte, info.Size)
		if _, err := f.ReadAt(text, 0); err != nil && info.Size > 0 {
			t.Fatal(err)
		}
		f.Close()
		all[name] = string(text)
	}
	return all
}

// formatFiles summarizes a result of contents for a failure message.
func formatFiles(all map[string]string) string {
	var lines []string
	for name, text := range all {
		lines = append(lines, fmt.Sprintf("%s: %d bytes, %.8q…", name, len(text), text))
	}
	return strings.Join(lines, "\n")
}

// The test runs random operations and then simulates a power failure that loses all unsynced data.
// The real directory must end up with the same contents as the in-memory model.
func TestCut_LeavesTheSameFilesAsTheModel(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	for range 12 {
		d := newDisks(t)
		var steps []string
		for range 3 { // power failures
			for range 1 + rng.IntN(60) {
				steps = append(steps, d.step(rng))
			}
			// Cut the power on both disks. With a nil generator, no unsynced data survives.
			d.model = d.model.CrashClone(nil)
			clear(d.open)
			if err := Cut(d.root, nil); err != nil {
				t.Fatal(err)
			}
			got, want := contents(t, vfs.OS(), d.root, map[string]string{}), contents(t, d.model, d.root, map[string]string{})
			if !maps.Equal(got, want) {
				t.Fatalf("after these steps:\n%s\nthe directory contains:\n%s\nwant:\n%s",
					strings.Join(steps, "\n"), formatFiles(got), formatFiles(want))
			}
			steps = append(steps, "power failure")
			d.restart()
		}
	}
}

// A randomized power failure preserves all synced data. Every unsynced sector and directory entry
// ends up in either its old or its new state, so a write can be torn but a rename is atomic.
func TestCut_TearsWritesButNotRenames(t *testing.T) {
	seen := map[string]bool{}
	for seed := range int64(60) {
		root := filepath.Join(t.TempDir(), "data")
		if err := os.MkdirAll(root, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "final"), []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := openJournal(root, func(vfs.Op) {})
		if err != nil {
			t.Fatal(err)
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		// Make "tmp" fully durable, so that only its later rename is in question.
		tmp, err := s.Create(filepath.Join(root, "tmp"))
		must(err)
		_, err = tmp.WriteAt([]byte("new"), 0)
		must(err)
		must(tmp.Sync())
		must(tmp.Close())
		must(s.SyncDir(root))
		// Make the directory entry of "big" durable, but leave its 2048 bytes unsynced.
		big, err := s.Create(filepath.Join(root, "big"))
		must(err)
		must(s.SyncDir(root))
		_, err = big.WriteAt([]byte(strings.Repeat("x", 2048)), 0)
		must(err)
		// Rename "tmp" over "final" without syncing the directory, and then cut the power.
		must(s.Rename(filepath.Join(root, "tmp"), filepath.Join(root, "final")))
		must(big.Close())
		must(Cut(root, oldrand.New(oldrand.NewSource(seed))))
		all := contents(t, vfs.OS(), root, map[string]string{})
		final := all[filepath.Join(root, "final")]
		hasTmp := false
		if text, ok := all[filepath.Join(root, "tmp")]; ok {
			hasTmp = true
			if text != "new" {
				t.Fatalf(`seed %d: the synced file contains %q, want "new"`, seed, text)
			}
		}
		// Either the rename was lost ("final" is old and "tmp" exists), or it survived completely.
		if (final == "old") != hasTmp {
			t.Fatalf("seed %d: the rename was applied only partially, want it to be atomic:\n%s",
				seed, formatFiles(all))
		}
		text := all[filepath.Join(root, "big")]
		for _, r := range text {
			// A sector that did not reach the disk reads as zeros.
			if r != 'x' && r != 0 {
				t.Fatalf("seed %d: the file contains %q, which was never written", seed, r)
			}
		}
		seen["renamed "+fmt.Sprint(!hasTmp)] = true
		seen[fmt.Sprintf("size %d", len(text))] = true
		if n := strings.Count(text, "x"); n > 0 && n < len(text) {
			seen["torn"] = true
		}
	}
	// Together, the seeds must produce every kind of outcome, or the checks above would prove
	// little.
	for _, outcome := range []string{"renamed true", "renamed false", "size 0", "size 2048", "torn"} {
		if !seen[outcome] {
			t.Errorf("no seed produced the outcome %q, want at least one", outcome)
		}
	}
}

// newJournaledFile creates a journaled directory that contains one empty file, and syncs the file's
// directory entry.
func newJournaledFile(t *testing.T) (root string, f vfs.File) {
	t.Helper()
	root = filepath.Join(t.TempDir(), "data")
	j, err := openJournal(root, func(vfs.Op) {})
	if err != nil {
		t.Fatal(err)
	}
	f, err = j.Create(filepath.Join(root, "f"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := j.SyncDir(root); err != nil {
		t.Fatal(err)
	}
	return root, f
}

// wantFile checks the contents of the file created by newJournaledFile.
func wantFile(t *testing.T, root, want string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(root, "f")); err != nil || string(got) != want {
		t.Errorf("ReadFile = %q, %v, want %q", got, err, want)
	}
}

// slowSync is a file that calls a hook in the middle of every sync.
type slowSync struct {
	vfs.File
	hook func()
}

func (s *slowSync) Sync() error {
	s.hook()
	return s.File.Sync()
}

// A write that starts while a sync is in progress is not covered by that sync. It survives a power
// failure only if the file is synced again.
func TestCut_KeepsAWriteDuringASyncOnlyAfterTheNextSync(t *testing.T) {
	for syncAgain, want := range map[bool]string{false: "", true: "late"} {
		root, f := newJournaledFile(t)
		written := make(chan error)
		slow := &slowSync{File: f.(*journaledFile).File}
		// Start a write in the middle of the first sync, and yield so that it has a chance to run.
		slow.hook = sync.OnceFunc(func() {
			go func() {
				_, err := f.WriteAt([]byte("late"), 0)
				written <- err
			}()
			runtime.Gosched()
		})
		f.(*journaledFile).File = slow
		err := errors.Join(f.Sync(), <-written)
		if syncAgain {
			err = errors.Join(err, f.Sync())
		}
		if err := errors.Join(err, Cut(root, nil)); err != nil {
			t.Fatal(err)
		}
		wantFile(t, root, want)
	}
}

func TestCut_KeepsSequentialWritesAtTheirOffsets(t *testing.T) {
	root, f := newJournaledFile(t)
	// WriteAt leaves the file offset at 0 and Read advances it to 2, so X and Y overwrite "cd".
	_, err1 := f.WriteAt([]byte("abcdef"), 0)
	_, err2 := f.Read(make([]byte, 2))
	_, err3 := f.Write([]byte("X"))
	_, err4 := f.Write([]byte("Y"))
	if err := errors.Join(err1, err2, err3, err4, f.Sync(), Cut(root, nil)); err != nil {
		t.Fatal(err)
	}
	wantFile(t, root, "abXYef")
}

// Truncating the journal simulates a process that was killed while recording its second write. The
// next process must roll that write back.
func TestJournal_NextProcessUndoesAnOperationWithATornRecord(t *testing.T) {
	root, f := newJournaledFile(t)
	_, err1 := f.Write([]byte("whole"))
	_, err2 := f.Write([]byte(", torn"))
	info, err := os.Stat(journalFile(root, 0))
	if err := errors.Join(err1, err2, err); err != nil {
		t.Fatal(err)
	}
	// Removing a few bytes from the end of the journal tears only the last record.
	if err := os.Truncate(journalFile(root, 0), info.Size()-3); err != nil {
		t.Fatal(err)
	}
	if _, err := openJournal(root, func(vfs.Op) {}); err != nil {
		t.Fatal(err)
	}
	wantFile(t, root, "whole")
	if err := Cut(root, nil); err != nil {
		t.Fatal(err)
	}
	wantFile(t, root, "") // restarting did not sync the data
}
