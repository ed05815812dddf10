package snapshot

import (
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade replaceFile, the exercise of step 6, so their failure messages include advice
// for the student. They run on an in-memory file system, on which CrashClone simulates a power
// failure and vfs.Inject intercepts disk operations.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) {
	log.SetOutput(io.Discard)
	hang.Main(m)
}

// contentOf returns the contents of the file "snapshot", or the error text if it cannot be read.
func contentOf(disk vfs.FS) string {
	file, err := disk.Open("snapshot")
	if err != nil {
		return err.Error()
	}
	defer file.Close()
	content, err := io.ReadAll(file)
	if err != nil {
		return err.Error()
	}
	return string(content)
}

// diskWith returns a disk that holds a durable file named "snapshot" with the given content.
func diskWith(t *testing.T, content string) *vfs.Mem {
	disk := vfs.NewMem()
	if err := vfs.ReplaceFile(disk, "snapshot", content); err != nil {
		t.Fatal(err)
	}
	return disk
}

// This test simulates a power failure before each disk operation of replaceFile, and after the last
// one.
func TestReplaceFile_PowerFailureLeavesTheOldOrTheNewFile(t *testing.T) {
	disk := diskWith(t, "old")
	var problem string
	cutPower := func(when string) {
		for seed := range int64(50) { // Each seed keeps a different subset of the unsynced changes.
			got := contentOf(disk.CrashClone(rand.New(rand.NewSource(seed))))
			if got != "old" && got != "new" && problem == "" {
				problem = fmt.Sprintf("a power failure %s leaves %q", when, got)
			}
		}
	}
	watched := vfs.Inject(disk, func(op vfs.Op) error {
		cutPower(fmt.Sprintf("before the %v of %q", op.Kind, op.Name))
		return nil
	})
	err := replaceFile(watched, "snapshot", []byte("new"))
	if got := contentOf(disk); got != "new" || err != nil {
		t.Fatalf("replaceFile returned %v, and the file contains %q; want \"new\".\n"+
			"Write the content to a temporary file, and rename that file.", err, got)
	}
	cutPower("at the end")
	if problem != "" {
		t.Fatalf("%s; want \"old\" or \"new\".\nWrite under another name, and sync that file before the rename.", problem)
	}
	// Once replaceFile has returned, the new contents must survive even if all unsynced changes are
	// lost.
	if got := contentOf(disk.CrashClone(nil)); got != "new" {
		t.Fatalf("replaceFile returned, but a power failure brings back %q.\n"+
			"Sync the directory after the rename.", got)
	}
}

func TestReplaceFile_ReportsEachFailure(t *testing.T) {
	broken := errors.New("the disk is broken")
	for _, kind := range []vfs.Kind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
		disk := diskWith(t, "old")
		failing := vfs.Inject(disk, func(op vfs.Op) error {
			if op.Kind == kind {
				return broken
			}
			return nil
		})
		if err := replaceFile(failing, "snapshot", []byte("new")); !errors.Is(err, broken) {
			t.Fatalf("the %v failed, and replaceFile returned %v.\n"+
				"Make this call and return its error, because the caller truncates the log if "+
				"you return nil.", kind, err)
		}
		// The directory sync comes after the rename, so by then the file already has the new
		// contents.
		if got := contentOf(disk); got != "old" && kind != vfs.OpSyncDir {
			t.Fatalf("the %v failed, and the file contains %q; want \"old\".\nStop at the first error.", kind, got)
		}
	}
}

func TestReplaceFile_SyncsTheDirectoryOfTheFile(t *testing.T) {
	disk := vfs.NewMem()
	if err := vfs.MkdirAllSync(disk, "a/b"); err != nil {
		t.Fatal(err)
	}
	err := replaceFile(disk, "a/b/snapshot", []byte("new"))
	if names, _ := disk.CrashClone(nil).List("a/b"); err != nil || !slices.Contains(names, "snapshot") {
		t.Fatalf("replaceFile of a/b/snapshot returned %v, and after a power failure, a/b contains %q.\n"+
			"Sync the directory that contains path.", err, names)
	}
}

// closeCounter is a file system that counts its open files.
type closeCounter struct {
	vfs.FS
	open int
}

type countedFile struct {
	vfs.File
	counter *closeCounter
	closed  bool
}

func (c *closeCounter) Create(name string) (vfs.File, error) {
	file, err := c.FS.Create(name)
	if err != nil {
		return nil, err
	}
	c.open++
	return &countedFile{File: file, counter: c}, nil
}

func (f *countedFile) Close() error {
	if !f.closed {
		f.closed = true
		f.counter.open--
	}
	return f.File.Close()
}

func TestReplaceFile_AlwaysClosesItsFile(t *testing.T) {
	for _, kind := range []vfs.Kind{vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
		disk := &closeCounter{FS: vfs.Inject(diskWith(t, "old"), func(op vfs.Op) error {
			if op.Kind == kind {
				return errors.New("the disk is broken")
			}
			return nil
		})}
		replaceFile(disk, "snapshot", []byte("new"))
		if disk.open > 0 {
			t.Fatalf("the %v failed, and the temporary file was left open.\nClose it before each return.", kind)
		}
	}
}

// The store takes a snapshot after every six writes. The test captures the disk as a power failure
// would leave it before each rename, removal and directory sync, and then checks that every
// captured disk recovers all the writes that had been acknowledged by then.
func TestStore_TruncatesItsLogAndSurvivesAPowerFailure(t *testing.T) {
	type crash struct {
		disk         *vfs.Mem
		acknowledged int
	}
	// mu guards crashes and acknowledged, because the log runs its own goroutines.
	var mu sync.Mutex
	var crashes []crash
	acknowledged := 0

	disk := vfs.NewMem()
	s, err := Open(vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpRename || op.Kind == vfs.OpRemove || op.Kind == vfs.OpSyncDir {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, crash{disk.CrashClone(nil), acknowledged})
		}
		return nil
	}), "data", 6)
	if err != nil {
		t.Fatal(err)
	}
	value := strings.Repeat("x", 50_000) // Five of these fill a log segment.
	for i := range 15 {
		if reply := s.Do(protocol.Request{Op: protocol.Put, Key: fmt.Sprint(i), Value: value}); !reply.Executed() {
			t.Fatalf("write %d returned %v; want OK", i, reply)
		}
		mu.Lock()
		acknowledged++
		mu.Unlock()
	}
	last := crash{disk.CrashClone(nil), 15}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// The snapshots after writes 6 and 12 must have allowed the first log segment to be removed.
	if files, err := disk.List("data/log"); err != nil || strings.HasSuffix(files[0], "01.wal") {
		t.Fatalf("the log files are %v (error: %v); want the first one removed.\n"+
			"Get replaceFile working first.", files, err)
	}

	for _, c := range append(crashes, last) {
		recovered, err := Open(c.disk, "data", 6)
		if err != nil {
			t.Fatalf("after %d writes and a power failure, Open returned %v", c.acknowledged, err)
		}
		for i := range c.acknowledged {
			if recovered.Do(protocol.Request{Op: protocol.Get, Key: fmt.Sprint(i)}).Value != value {
				t.Fatalf("after %d writes and a power failure, key %d is lost", c.acknowledged, i)
			}
		}
		recovered.Close()
	}
}

func TestOpen_RejectsACorruptSnapshot(t *testing.T) {
	content, err := encode(map[string]string{"sky": "blue"}, 7)
	if err != nil {
		t.Fatal(err)
	}
	// At every offset, try both flipping a bit and truncating the file.
	for i := range content {
		flipped := []byte(string(content))
		flipped[i] ^= 1
		for _, corrupt := range [][]byte{flipped, content[:i]} {
			if _, err := Open(diskWith(t, string(corrupt)), ".", 1); err == nil {
				t.Fatalf("Open accepted the corrupt snapshot %q; want an error", corrupt)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	content, _ := encode(map[string]string{"sky": "blue"}, 7)
	f.Add(content)
	f.Fuzz(func(t *testing.T, content []byte) {
		decode(content, table.New()) // must not panic
	})
}
