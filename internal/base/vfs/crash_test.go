package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests cover Mem, the in-memory file system that simulates power failures. A file is certain
// to survive only if its contents and every directory above it have been synced. The helpers
// deliberately sync nothing: newMemDirFS returns a Mem with one unsynced directory, and writeFile
// creates an unsynced file. This is why most tests call SyncDir on both "/d" and "/".

// forEachCrash simulates power failures on m and calls check with each resulting file system, known
// as a crash clone. The first clone is the strictest, in which no unsynced change survives. It is
// followed by n random ones.
func forEachCrash(m *Mem, n int, check func(*Mem)) {
	check(m.CrashClone(nil))
	for seed := range n {
		check(m.CrashClone(rand.New(rand.NewSource(int64(seed)))))
	}
}

func TestCrash_KeepsSyncedContents(t *testing.T) {
	m := newMemDirFS(t, "/d")
	f, err := m.Create("/d/a")
	must(t, err)
	_, err = f.Write(bytes.Repeat([]byte("s"), 2000))
	must(t, err)
	must(t, f.Sync())
	must(t, m.SyncDir("/d"))
	must(t, m.SyncDir("/"))
	// Overwrite the second half of the 2000 synced bytes and extend the file, without syncing. The
	// first half and the synced size must survive every crash.
	_, err = f.WriteAt(bytes.Repeat([]byte("u"), 2000), 1000)
	must(t, err)

	forEachCrash(m, 200, func(c *Mem) {
		got := []byte(readFile(t, c, "/d/a"))
		if len(got) < 2000 || !bytes.Equal(got[:1000], bytes.Repeat([]byte("s"), 1000)) {
			t.Fatalf("after the crash, the file has %d bytes, want at least 2000 with the "+
				"first 1000 unchanged", len(got))
		}
	})
}

// An unsynced write that spans several sectors may be lost, survive whole, or be torn. Each
// individual sector must hold either all of its new bytes or none.
func TestCrash_TearsUnsyncedWritesAtSectors(t *testing.T) {
	m := newMemDirFS(t, "/d")
	f, err := m.Create("/d/a")
	must(t, err)
	must(t, f.Truncate(4096))
	must(t, f.Sync())
	must(t, m.SyncDir("/d"))
	must(t, m.SyncDir("/"))
	_, err = f.WriteAt(bytes.Repeat([]byte("x"), 2000), 300)
	must(t, err)

	outcomes := map[string]bool{}
	forEachCrash(m, 300, func(c *Mem) {
		got := []byte(readFile(t, c, "/d/a"))
		written := bytes.Count(got, []byte("x"))
		for off := 0; off < 4096; off += sectorBytes {
			inSector := bytes.Count(got[off:off+sectorBytes], []byte("x"))
			// want is the size of the overlap between this sector and the written range [300,
			// 2300).
			want := max(0, min(2300, off+sectorBytes)-max(300, off))
			if inSector != 0 && inSector != want {
				t.Fatalf("the sector at %d holds %d of the %d bytes written to it, want all or none",
					off, inSector, want)
			}
		}
		switch {
		case written == 0:
			outcomes["lost"] = true
		case written == 2000:
			outcomes["whole"] = true
		default:
			outcomes["torn"] = true
		}
	})
	if len(outcomes) != 3 {
		t.Fatalf("outcomes seen: %v, want lost, whole and torn", outcomes)
	}
}

// TestCutPower_KeepsEverySyncThatSucceeded cuts the power while another goroutine is writing and
// syncing. The clone must contain exactly the writes whose Sync succeeded.
func TestCutPower_KeepsEverySyncThatSucceeded(t *testing.T) {
	for range 100 {
		m := newMemDirFS(t, "/d")
		f, err := m.Create("/d/a")
		must(t, err)
		must(t, m.SyncDir("/d"))
		must(t, m.SyncDir("/"))
		synced := 0
		started := make(chan struct{})
		done := make(chan error)
		go func() {
			// Limit the loop by time, because a limit on the count could be reached before the main
			// goroutine is scheduled.
			for start := time.Now(); time.Since(start) < time.Minute; synced++ {
				if _, err := f.Write([]byte("x")); err != nil {
					done <- err
					return
				}
				if err := f.Sync(); err != nil {
					done <- err
					return
				}
				if synced == 0 {
					close(started)
				}
			}
			done <- nil
		}()
		<-started
		clone := m.CutPower(nil)
		if err := <-done; !errors.Is(err, ErrPowerCut) {
			t.Errorf("the writer stopped with error %v, want ErrPowerCut", err)
		}
		if got := len(readFile(t, clone, "/d/a")); got != synced {
			t.Fatalf("the clone has %d bytes, want the %d that were synced", got, synced)
		}
	}
}

func TestCutPower_NothingWorksAfterCutPower(t *testing.T) {
	m := newMemDirFS(t, "/d")
	f, err := m.Create("/d/a")
	must(t, err)
	clone := m.CutPower(nil)
	for name, do := range map[string]func(FS) error{
		"create":  func(fs FS) error { _, err := fs.Create("/d/b"); return err },
		"open":    func(fs FS) error { _, err := fs.Open("/d/a"); return err },
		"remove":  func(fs FS) error { return fs.Remove("/d/a") },
		"rename":  func(fs FS) error { return fs.Rename("/d/a", "/d/b") },
		"mkdir":   func(fs FS) error { return fs.MkdirAll("/e") },
		"list":    func(fs FS) error { _, err := fs.List("/d"); return err },
		"stat":    func(fs FS) error { _, err := fs.Stat("/d"); return err },
		"syncdir": func(fs FS) error { return fs.SyncDir("/d") },
		"lock":    func(fs FS) error { _, err := fs.Lock("/d/lock"); return err },
		"free":    func(fs FS) error { _, err := fs.Free("/d"); return err },
		"read":    func(FS) error { _, err := f.ReadAt(make([]byte, 1), 0); return err },
		"write":   func(FS) error { _, err := f.Write([]byte("x")); return err },
		"sync":    func(FS) error { return f.Sync() },
	} {
		if err := do(m); !errors.Is(err, ErrPowerCut) {
			t.Errorf("%s after CutPower returned %v, want ErrPowerCut", name, err)
		}
	}
	must(t, clone.MkdirAll("/d")) // the clone is fully usable
}

// An unsynced creation and an unsynced rename each may or may not survive, which gives four
// outcomes. The rename is atomic, so the file always has exactly one of its two names.
func TestCrash_MayLoseUnsyncedDirectoryChanges(t *testing.T) {
	m := newMemDirFS(t, "/d")
	must(t, m.SyncDir("/"))
	writeFile(t, m, "/d/kept", "1")
	must(t, m.SyncDir("/d"))
	writeFile(t, m, "/d/created", "2")
	must(t, m.Rename("/d/kept", "/d/renamed"))

	seen := map[string]bool{}
	forEachCrash(m, 100, func(c *Mem) {
		names, err := c.List("/d")
		must(t, err)
		if slices.Contains(names, "kept") == slices.Contains(names, "renamed") {
			t.Fatalf("List() = %v, want exactly one of the renamed file's old and new names", names)
		}
		seen[fmt.Sprint(names)] = true
	})
	if len(seen) != 4 || !seen["[kept]"] {
		t.Fatalf("outcomes seen: %v, want all four", seen)
	}
	must(t, m.SyncDir("/d"))
	forEachCrash(m, 20, func(c *Mem) {
		names, err := c.List("/d")
		must(t, err)
		if !slices.Equal(names, []string{"created", "renamed"}) {
			t.Fatalf("after SyncDir, List() = %v, want [created renamed]", names)
		}
	})
}

func TestCrash_MayUndoUnsyncedRemove(t *testing.T) {
	m := newMemDirFS(t, "/d")
	f, err := m.Create("/d/a")
	must(t, err)
	_, err = f.Write([]byte("contents"))
	must(t, err)
	must(t, f.Sync())
	must(t, m.SyncDir("/d"))
	must(t, m.SyncDir("/"))
	must(t, f.Close())
	must(t, m.Remove("/d/a"))
	// The removal was not synced, so the strictest crash brings the file back.
	if got := readFile(t, m.CrashClone(nil), "/d/a"); got != "contents" {
		t.Fatalf(`after a crash that lost the removal, the file contains %q, want "contents"`, got)
	}
	missing := 0
	forEachCrash(m, 50, func(c *Mem) {
		if _, err := c.Stat("/d/a"); errors.Is(err, os.ErrNotExist) {
			missing++
		}
	})
	// There are 51 clones: the strictest one and 50 random ones.
	if missing == 0 || missing == 51 {
		t.Fatalf("the file is missing from %d of 51 clones, want some but not all", missing)
	}
}

func TestCrash_LosesDirectoryUnlessParentsAreSynced(t *testing.T) {
	m := NewMem()
	must(t, m.MkdirAll("/x/y"))
	writeFile(t, m, "/x/y/a", "1")
	must(t, m.SyncDir("/x/y"))
	// Only /x/y was synced. The entry for x in the root is lost, and everything below it too.
	if names, err := m.CrashClone(nil).List("/"); err != nil || len(names) != 0 {
		t.Fatalf("after the strictest crash, List(/) = %v, %v, want an empty directory", names, err)
	}
	must(t, m.SyncDir("/x"))
	must(t, m.SyncDir("/"))
	if names, err := m.CrashClone(nil).List("/x/y"); err != nil || len(names) != 1 {
		t.Fatalf("after syncing every directory, List(/x/y) = %v, %v, want one file", names, err)
	}
}

func TestCrash_ClonesAreIndependentAndRepeatable(t *testing.T) {
	m := newMemDirFS(t, "/d")
	must(t, m.SyncDir("/"))
	writeFile(t, m, "/d/a", string(bytes.Repeat([]byte("x"), 10000)))
	must(t, m.SyncDir("/d"))
	one := m.CrashClone(rand.New(rand.NewSource(7)))
	two := m.CrashClone(rand.New(rand.NewSource(7)))
	before := readFile(t, two, "/d/a")
	if readFile(t, one, "/d/a") != before {
		t.Fatal("two clones with the same seed differ")
	}
	writeFile(t, one, "/d/a", "changed")
	if readFile(t, two, "/d/a") != before || readFile(t, m, "/d/a") == "changed" {
		t.Fatal("writing to a clone changed another clone or the original")
	}
}

// TestMem_MatchesByteSliceModel applies random operations to a Mem file and to a byte slice. The
// file must always match the slice, and its strictest crash clone must match the slice as of the
// last sync.
func TestMem_MatchesByteSliceModel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := NewMem()
		f, err := m.Create("/a")
		if err != nil || m.SyncDir("/") != nil {
			t.Fatal(err)
		}
		var model, synced []byte
		grow := func(n int) {
			if n > len(model) {
				model = append(model, make([]byte, n-len(model))...)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				off := rapid.IntRange(0, 3000).Draw(t, "off")
				data := rapid.SliceOfN(rapid.Byte(), 0, 1500).Draw(t, "data")
				if _, err := f.WriteAt(data, int64(off)); err != nil {
					t.Fatal(err)
				}
				if len(data) > 0 {
					grow(off + len(data))
					copy(model[off:], data)
				}
			},
			"truncate": func(t *rapid.T) {
				n := rapid.IntRange(0, 3000).Draw(t, "size")
				if err := f.Truncate(int64(n)); err != nil {
					t.Fatal(err)
				}
				model = model[:min(n, len(model)):min(n, len(model))]
				grow(n)
			},
			"allocate": func(t *rapid.T) {
				off := rapid.IntRange(0, 2000).Draw(t, "off")
				n := rapid.IntRange(1, 2000).Draw(t, "n")
				if err := f.Allocate(int64(off), int64(n)); err != nil {
					t.Fatal(err)
				}
				grow(off + n)
			},
			"sync": func(t *rapid.T) {
				if err := f.Sync(); err != nil {
					t.Fatal(err)
				}
				synced = append([]byte(nil), model...)
			},
			// rapid runs the action with the empty name after every other action, as an invariant
			// check.
			"": func(t *rapid.T) {
				checkContents := func(fs FS, want []byte, what string) {
					g, err := fs.Open("/a")
					if err != nil {
						t.Fatal(err)
					}
					// The extra byte detects a file that is longer than the model.
					got := make([]byte, len(want)+1)
					if n, _ := g.ReadAt(got, 0); n != len(want) || !bytes.Equal(got[:n], want) {
						t.Fatalf("%s: the file's %d bytes differ from the model's %d bytes", what, n, len(want))
					}
					g.Close()
				}
				checkContents(m, model, "live")
				checkContents(m.CrashClone(nil), synced, "after the strictest crash")
			},
		})
	})
}

func TestMem_EnforcesSizeLimit(t *testing.T) {
	m := NewMem()
	m.SetLimit(1000)
	f, err := m.Create("/a")
	must(t, err)
	if err := f.Allocate(0, 900); err != nil {
		t.Fatal(err)
	}
	// This write would grow the file to 1050 bytes, which exceeds the limit.
	if _, err := f.WriteAt(make([]byte, 200), 850); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("WriteAt beyond the limit = %v, want ENOSPC", err)
	}
	if _, err := f.WriteAt(make([]byte, 900), 0); err != nil {
		t.Fatalf("WriteAt within allocated space = %v, want success", err)
	}
	must(t, f.Close())
	f, err = m.Open("/a")
	must(t, err)
	must(t, m.Remove("/a"))
	// A removed file occupies its space until the last handle is closed.
	if m.Used() != 900 {
		t.Fatalf("%d bytes used while the removed file is open, want 900", m.Used())
	}
	must(t, f.Close())
	if free, err := m.Free("/"); free != 1000 || err != nil {
		t.Fatalf("after Close, Free() = %d, %v, want 1000", free, err)
	}
}

func TestInject_SeesAndStopsEveryOperation(t *testing.T) {
	eio := syscall.EIO
	var seen []Kind
	var fail Kind
	m := newMemDirFS(t, "/d")
	fs := Inject(m, func(op Op) error {
		seen = append(seen, op.Kind)
		if op.Kind == fail {
			return eio
		}
		return nil
	})
	runAllOps := func() {
		_ = fs.MkdirAll("/d")
		if f, err := fs.Create("/d/a"); err == nil {
			_, _ = f.Write([]byte("x"))
			_, _ = f.WriteAt([]byte("x"), 3)
			_, _ = f.Read(make([]byte, 1))
			_, _ = f.ReadAt(make([]byte, 1), 0)
			_ = f.Truncate(10)
			_ = f.Allocate(0, 20)
			_ = f.Sync()
			_ = f.Close()
		}
		_, _ = fs.Open("/d/a")
		_, _ = fs.OpenReadWrite("/d/a")
		_, _ = fs.List("/d")
		_, _ = fs.Stat("/d/a")
		_, _ = fs.Free("/d")
		if l, err := fs.Lock("/d/L"); err == nil {
			l.Close()
		}
		_ = fs.Rename("/d/a", "/d/b")
		_ = fs.Remove("/d/b")
		_ = fs.SyncDir("/d")
	}
	runAllOps()
	for kind := OpCreate; kind <= OpClose; kind++ {
		if !slices.Contains(seen, kind) {
			t.Errorf("the hook was never called for %v", kind)
		}
		if kind.String() == "unknown" {
			t.Errorf("operation %d has no name", kind)
		}
	}
	// Make the hook reject writes. The caller must see the error, and the data must not reach the
	// file.
	fail = OpWrite
	f, err := fs.Create("/d/a")
	must(t, err)
	if _, err := f.Write([]byte("lost")); !errors.Is(err, eio) {
		t.Fatalf("Write() = %v, want EIO", err)
	}
	if got := readFile(t, m, "/d/a"); got != "" {
		t.Fatalf("after the failed write, the file contains %q, want it to be empty", got)
	}
}

func TestMkdirAllSync_SurvivesAnyCrash(t *testing.T) {
	m := NewMem()
	// The first call creates the directories, and the second finds that they already exist.
	for range 2 {
		must(t, MkdirAllSync(m, "/x/y/z"))
		forEachCrash(m, 20, func(c *Mem) {
			if info, err := c.Stat("/x/y/z"); err != nil || !info.IsDir {
				t.Fatalf("the directory did not survive the crash: %v", err)
			}
		})
	}
	dir := t.TempDir() + "/a/b"
	must(t, MkdirAllSync(OS(), dir))
	if info, err := OS().Stat(dir); err != nil || !info.IsDir {
		t.Fatalf("Stat() = %+v, %v, want a directory", info, err)
	}
}
