package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

// TestImplementations_Agree runs the same checks against every FS implementation, so that a test
// that passes on Mem is also valid for a real disk.
func TestImplementations_Agree(t *testing.T) {
	roots := map[string]func(t *testing.T) (FS, string){
		"OS":  func(t *testing.T) (FS, string) { return OS(), t.TempDir() },
		"Mem": func(*testing.T) (FS, string) { return newMemDirFS(t, "/data"), "/data" },
		"Inject": func(*testing.T) (FS, string) {
			return Inject(newMemDirFS(t, "/data"), func(Op) error { return nil }), "/data"
		},
	}
	checks := map[string]func(t *testing.T, fs FS, dir string){
		"create, write, read back":        checkReadBack,
		"create truncates existing file":  checkCreateTruncates,
		"missing files are ErrNotExist":   checkMissing,
		"open is for reading only":        checkReadOnly,
		"rename replaces":                 checkRename,
		"remove leaves open files usable": checkRemoveOpen,
		"list is sorted base names":       checkList,
		"truncate and allocate":           checkSizes,
		"positioned writes past the end":  checkHoles,
		"locks exclude until closed":      checkLock,
		"closed file rejects all calls":   checkClosed,
		"free space is known":             checkFree,
	}
	for name, root := range roots {
		for checkName, check := range checks {
			t.Run(name+"/"+checkName, func(t *testing.T) {
				fs, dir := root(t)
				check(t, fs, dir)
			})
		}
	}
}

// On Windows, this test also checks that the real file system rejects the same operations.
func TestMem_RejectsWhatWindowsRejects(t *testing.T) {
	check := func(t *testing.T, fs FS, dir string) {
		path := func(name string) string { return filepath.Join(dir, name) }
		must(t, fs.MkdirAll(path("d")))
		writeFile(t, fs, path("closed"), "x")
		writeFile(t, fs, path("d/read"), "x")
		reader, err := fs.Open(path("d/read"))
		must(t, err)
		defer reader.Close()
		writer, err := fs.Create(path("written"))
		must(t, err)
		defer writer.Close()
		lock, err := fs.Lock(path("locked"))
		must(t, err)
		defer lock.Close()
		_, createErr := fs.Create(path("why?"))
		errs := map[string]error{
			"removing a file that is open for writing": fs.Remove(path("written")),
			"renaming a file that is open for writing": fs.Rename(path("written"), path("new")),
			"removing a locked file":                   fs.Remove(path("locked")),
			"replacing an open file":                   fs.Rename(path("closed"), path("d/read")),
			"creating a file with an invalid name":     createErr,
		}
		if _, isMem := fs.(*Mem); isMem { // Wine, unlike Windows, allows these
			errs["syncing a file that is open for reading"] = reader.Sync()
			errs["renaming a directory with an open file"] = fs.Rename(path("d"), path("e"))
		}
		for operation, err := range errs {
			if err == nil {
				t.Errorf("%s succeeded on %T, want an error", operation, fs)
			}
		}
	}
	check(t, NewMem(), "/")
	if runtime.GOOS == "windows" {
		check(t, OS(), t.TempDir())
	}
}

// newMemDirFS returns a Mem in which dir has been created but not synced.
func newMemDirFS(tb testing.TB, dir string) *Mem {
	tb.Helper()
	m := NewMem()
	must(tb, m.MkdirAll(dir))
	return m
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func writeFile(tb testing.TB, fs FS, name, contents string) {
	tb.Helper()
	f, err := fs.Create(name)
	must(tb, err)
	_, err = f.Write([]byte(contents))
	must(tb, err)
	must(tb, f.Close())
}

func readFile(tb testing.TB, fs FS, name string) string {
	tb.Helper()
	f, err := fs.Open(name)
	must(tb, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	must(tb, err)
	return string(b)
}

func checkReadBack(t *testing.T, fs FS, dir string) {
	name := filepath.Join(dir, "a")
	f, err := fs.Create(name)
	must(t, err)
	if f.Name() != name {
		t.Errorf("Name() = %q, want %q", f.Name(), name)
	}
	for _, part := range []string{"hello ", "world"} {
		n, err := f.Write([]byte(part))
		if n != len(part) || err != nil {
			t.Fatalf("Write(%q) = %d, %v, want %d, nil", part, n, err, len(part))
		}
	}
	must(t, f.Sync())
	if size, err := f.Size(); size != 11 || err != nil {
		t.Errorf("Size() = %d, %v, want 11", size, err)
	}
	b := make([]byte, 5)
	if n, err := f.ReadAt(b, 6); n != 5 || err != nil || string(b) != "world" {
		t.Errorf(`ReadAt(6) = %d, %v and read %q, want "world"`, n, err, b)
	}
	// Only 2 of the file's 11 bytes remain at offset 9.
	if n, err := f.ReadAt(b, 9); n != 2 || err != io.EOF {
		t.Errorf("ReadAt across the end = %d, %v, want 2, EOF", n, err)
	}
	if n, err := f.ReadAt(b, 100); n != 0 || err != io.EOF {
		t.Errorf("ReadAt past the end = %d, %v, want 0, EOF", n, err)
	}
	// Read shares its offset with Write, so it starts at the end of the file.
	if n, err := f.Read(b); n != 0 || err != io.EOF {
		t.Errorf("Read after the writes = %d, %v, want 0, EOF", n, err)
	}
	must(t, f.Close())
	must(t, fs.SyncDir(dir))
	if got := readFile(t, fs, name); got != "hello world" {
		t.Errorf(`the file contains %q, want "hello world"`, got)
	}
	if info, err := fs.Stat(name); err != nil || info != (Info{Size: 11}) {
		t.Errorf("Stat() = %+v, %v, want a file of 11 bytes", info, err)
	}
}

func checkCreateTruncates(t *testing.T, fs FS, dir string) {
	name := filepath.Join(dir, "a")
	writeFile(t, fs, name, "long contents")
	writeFile(t, fs, name, "short")
	if got := readFile(t, fs, name); got != "short" {
		t.Errorf(`after a second Create, the file contains %q, want "short"`, got)
	}
}

func checkMissing(t *testing.T, fs FS, dir string) {
	missing := filepath.Join(dir, "no such file")
	_, openErr := fs.Open(missing)
	_, rwErr := fs.OpenReadWrite(missing)
	_, statErr := fs.Stat(missing)
	_, listErr := fs.List(missing)
	_, createErr := fs.Create(filepath.Join(missing, "file"))
	for op, err := range map[string]error{
		"open": openErr, "open for writing": rwErr, "stat": statErr, "list": listErr, "create in it": createErr,
		"remove": fs.Remove(missing), "rename": fs.Rename(missing, filepath.Join(dir, "b")), "sync": fs.SyncDir(missing),
	} {
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s on a missing path = %v, want ErrNotExist", op, err)
		}
	}
}

func checkReadOnly(t *testing.T, fs FS, dir string) {
	name := filepath.Join(dir, "a")
	writeFile(t, fs, name, "x")
	f, err := fs.Open(name)
	must(t, err)
	defer f.Close()
	if _, err := f.WriteAt([]byte("y"), 0); err == nil {
		t.Error("WriteAt succeeded on a read-only file, want an error")
	}
	g, err := fs.OpenReadWrite(name)
	must(t, err)
	defer g.Close()
	if _, err := g.WriteAt([]byte("y"), 0); err != nil {
		t.Error(err)
	}
	if got := readFile(t, fs, name); got != "y" {
		t.Errorf(`the file contains %q, want "y"`, got)
	}
}

func checkRename(t *testing.T, fs FS, dir string) {
	a := filepath.Join(dir, "a")
	b := filepath.Join(dir, "b")
	writeFile(t, fs, a, "from a")
	writeFile(t, fs, b, "from b")
	must(t, fs.Rename(a, b))
	if got := readFile(t, fs, b); got != "from a" {
		t.Errorf(`after Rename, the destination contains %q, want "from a"`, got)
	}
	if _, err := fs.Stat(a); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after Rename, Stat of the old name = %v, want ErrNotExist", err)
	}
}

func checkRemoveOpen(t *testing.T, fs FS, dir string) {
	name := filepath.Join(dir, "a")
	writeFile(t, fs, name, "kept")
	f, err := fs.Open(name)
	must(t, err)
	must(t, fs.Rename(name, name+"2"))
	must(t, fs.Remove(name+"2"))
	if names, err := fs.List(dir); len(names) > 0 || err != nil {
		t.Errorf("while the removed file is open, List() = %v, %v, want no names", names, err)
	}
	b := make([]byte, 4)
	if _, err := f.ReadAt(b, 0); err != nil || string(b) != "kept" {
		t.Errorf(`ReadAt on a removed file read %q, %v, want "kept"`, b, err)
	}
	must(t, f.Close())
}

// checkList checks that List and Remove ignore files that other tools create automatically, such as
// .DS_Store.
func checkList(t *testing.T, fs FS, dir string) {
	sub := filepath.Join(dir, "deep", "down")
	must(t, fs.MkdirAll(sub))
	must(t, fs.MkdirAll(sub))
	must(t, fs.MkdirAll(filepath.Join(sub, "lost+found"))) // List must omit this
	// A directory that contains only .DS_Store counts as empty and can be removed.
	visited := filepath.Join(dir, "visited")
	must(t, fs.MkdirAll(visited))
	writeFile(t, fs, filepath.Join(visited, ".DS_Store"), "x")
	must(t, fs.Remove(visited))
	for _, base := range []string{"c", "a", "b", ".DS_Store", "._a", "Thumbs.db"} {
		writeFile(t, fs, filepath.Join(sub, base), base)
	}
	if fs.Remove(sub) == nil {
		t.Error("Remove of a non-empty directory succeeded, want an error")
	}
	names, err := fs.List(sub)
	if err != nil || !slices.Equal(names, []string{"a", "b", "c"}) {
		t.Errorf("List() = %v, %v, want [a b c]", names, err)
	}
	if info, err := fs.Stat(sub); err != nil || !info.IsDir {
		t.Errorf("Stat() = %+v, %v, want a directory", info, err)
	}
	if err := fs.MkdirAll(filepath.Join(sub, "a", "x")); err == nil {
		t.Error("MkdirAll below a regular file succeeded, want an error")
	}
}

func checkSizes(t *testing.T, fs FS, dir string) {
	f, err := fs.Create(filepath.Join(dir, "a"))
	must(t, err)
	defer f.Close()
	_, err = f.Write([]byte("123456"))
	must(t, err)
	// Shrink the file and grow it again. The truncated bytes must come back as zeros.
	must(t, f.Truncate(3))
	must(t, f.Truncate(5))
	want := "123\x00\x00"
	// Allocate must extend the file with zeros, on platforms that support it.
	if err := f.Allocate(0, 8192); err == nil {
		want += string(make([]byte, 8192-5))
	} else if !errors.Is(err, errors.ErrUnsupported) {
		t.Error(err)
	}
	must(t, f.Sync())
	if got := readFile(t, fs, f.Name()); got != want {
		t.Errorf(`the file has %d bytes starting with %q, want %d bytes: "123" followed by zeros`,
			len(got), got[:min(len(got), 10)], len(want))
	}
}

func checkHoles(t *testing.T, fs FS, dir string) {
	f, err := fs.Create(filepath.Join(dir, "a"))
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("end"), 1000)
	must(t, err)
	if got := readFile(t, fs, f.Name()); !bytes.Equal([]byte(got), append(make([]byte, 1000), "end"...)) {
		t.Errorf("the file has %d bytes, want 1000 zeros followed by %q", len(got), "end")
	}
	if _, err := f.WriteAt([]byte("x"), -1); err == nil {
		t.Error("WriteAt succeeded with a negative offset, want an error")
	}
}

func checkLock(t *testing.T, fs FS, dir string) {
	name := filepath.Join(dir, "LOCK")
	l, err := fs.Lock(name)
	must(t, err)
	if _, err := fs.Lock(name); !errors.Is(err, ErrLocked) {
		t.Errorf("second Lock() = %v, want ErrLocked", err)
	}
	must(t, l.Close())
	l, err = fs.Lock(name)
	must(t, err)
	must(t, l.Close())
}

func checkClosed(t *testing.T, fs FS, dir string) {
	f, err := fs.Create(filepath.Join(dir, "a"))
	must(t, err)
	must(t, f.Close())
	_, readErr := f.Read(make([]byte, 1))
	_, readAtErr := f.ReadAt(make([]byte, 1), 0)
	_, writeErr := f.Write([]byte("x"))
	_, writeAtErr := f.WriteAt([]byte("x"), 0)
	_, sizeErr := f.Size()
	for op, err := range map[string]error{
		"read": readErr, "read at": readAtErr, "write": writeErr, "write at": writeAtErr, "size": sizeErr,
		"sync": f.Sync(), "truncate": f.Truncate(1), "allocate": f.Allocate(0, 1), "close": f.Close(),
	} {
		if err == nil {
			t.Errorf("%s on a closed file succeeded, want an error", op)
		}
	}
}

func checkFree(t *testing.T, fs FS, dir string) {
	if n, err := fs.Free(dir); n == 0 || err != nil {
		t.Errorf("Free() = %d, %v, want a positive number", n, err)
	}
}
