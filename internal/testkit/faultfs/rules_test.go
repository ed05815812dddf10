//go:build unix

package faultfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// connect sets up both ends of a control socket in this process. It returns the Commander that the
// test uses to send orders (the faults to inject), starting with o, and the World that holds the
// affected file system and clocks.
func connect(t *testing.T, root string, o Orders) (*Commander, World) {
	t.Helper()
	dir, err := os.MkdirTemp("", "faultfs-") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	c, err := Listen(filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.Order(o)
	w, err := Connect(filepath.Join(dir, "s"), root)
	if err != nil {
		t.Fatal(err)
	}
	return c, w
}

// The rule skips one match and then fails one, so only the second sync of a file under "log" must
// fail.
func TestRules_ApplyOnlyToMatchingOperations(t *testing.T) {
	root := t.TempDir()
	c, w := connect(t, root, Orders{Rules: []Rule{
		{Kinds: []vfs.Kind{vfs.OpSync}, Path: "log/*", Skip: 1, Count: 1, Action: Fail, Errno: syscall.EIO},
	}})
	if err := w.FS.MkdirAll(filepath.Join(root, "log")); err != nil {
		t.Fatal(err)
	}
	other, err := w.FS.Create(filepath.Join(root, "other"))
	if err != nil {
		t.Fatal(err)
	}
	f, err := w.FS.Create(filepath.Join(root, "log", "1"))
	if err != nil {
		t.Fatal(err)
	}
	// The first sync is skipped by Skip, the second fails, and the third succeeds because Count is
	// used up.
	for i, want := range []error{nil, syscall.EIO, nil} {
		if err := f.Sync(); !errors.Is(err, want) {
			t.Errorf("Sync call %d returned %v, want %v", i, err, want)
		}
		if err := other.Sync(); err != nil {
			t.Errorf("Sync of a file that matches no rule returned %v, want nil", err)
		}
	}
	// There were 9 mutating operations: 1 mkdir, 2 creates and 6 syncs.
	ops, err := c.Ops()
	if err != nil || ops != 9 {
		t.Errorf("Ops() = %d, %v, want 9", ops, err)
	}
	for _, f := range []vfs.File{f, other} {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
}

// The test replaces the kill with a function that records the file's name at that moment, which
// shows whether the rename had already happened.
func TestRules_KillHappensBeforeOrAfterTheOperation(t *testing.T) {
	for _, after := range []bool{false, true} {
		root := t.TempDir()
		r := newRules(root)
		s, err := openJournal(root, r.after)
		if err != nil {
			t.Fatal(err)
		}
		fs := vfs.Inject(s, r.before)
		f, err := fs.Create(filepath.Join(root, "old"))
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		nameAtKill := ""
		r.kill = func() {
			for _, name := range []string{"old", "new"} {
				if _, err := os.Stat(filepath.Join(root, name)); err == nil {
					nameAtKill += name
				}
			}
		}
		r.set(Orders{Rules: []Rule{{Kinds: []vfs.Kind{vfs.OpRename}, Path: "new", Action: Kill, After: after}}})
		if err := fs.Rename(filepath.Join(root, "old"), filepath.Join(root, "new")); err != nil {
			t.Fatal(err)
		}
		if want := map[bool]string{false: "old", true: "new"}[after]; nameAtKill != want {
			t.Errorf("After = %v: at the kill, the file was named %q, want %q", after, nameAtKill, want)
		}
	}
}

func TestRules_ShiftOnlyTheWallClock(t *testing.T) {
	c, w := connect(t, t.TempDir(), Orders{})
	before := w.Elapsed()
	// Set the wall clock back by an hour. The monotonic clock must not jump with it.
	c.Order(Orders{ClockMs: -time.Hour.Milliseconds()})
	behind := time.Since(w.Clock())
	if behind < 59*time.Minute || behind > 61*time.Minute {
		t.Errorf("the wall clock is behind by %v, want about an hour", behind)
	}
	if took := w.Elapsed() - before; took < 0 || took > 10*time.Minute {
		t.Errorf("Elapsed advanced by %v, want it to ignore the wall clock", took)
	}
}
