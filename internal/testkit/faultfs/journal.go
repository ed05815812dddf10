//go:build unix

package faultfs

import (
	"encoding/gob"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// record is an operation on a file system or on a file.
type record struct {
	Kind      vfs.Kind
	Name, To  string
	File      int64 // numbers the files that the process has opened
	Off, Size int64
	Data      []byte
}

// These are the kinds of records that package vfs does not distinguish.
const (
	opOpenReadWrite vfs.Kind = 100 + iota
	opBypassCache
)

// execute executes the operation: first on the real disk, and later on its model. file is the file that
// the operation opens or uses.
func (r *record) execute(disk vfs.FS, file *vfs.File) (err error) {
	switch f := *file; r.Kind {
	case vfs.OpCreate:
		*file, err = disk.Create(r.Name)
	case vfs.OpOpen:
		*file, err = disk.Open(r.Name)
	case opOpenReadWrite:
		*file, err = disk.OpenReadWrite(r.Name)
	case vfs.OpRemove:
		err = disk.Remove(r.Name)
	case vfs.OpRename:
		err = disk.Rename(r.Name, r.To)
	case vfs.OpMkdir:
		err = disk.MkdirAll(r.Name)
	case vfs.OpSyncDir:
		err = disk.SyncDir(r.Name)
	case vfs.OpWrite:
		_, err = f.WriteAt(r.Data, r.Off)
	case vfs.OpTruncate:
		err = f.Truncate(r.Size)
	case vfs.OpAllocate:
		err = f.Allocate(r.Off, r.Size)
	case vfs.OpSync:
		err = f.Sync()
	case opBypassCache:
		f.BypassCache()
	}
	return err
}

// journal is the file system of the operating system. It also records each change below one directory.
type journal struct {
	vfs.FS
	root  string
	after func(vfs.Op) // called when an operation is in the journal
	out   *gob.Encoder // safe for concurrent use

	names  sync.Mutex // orders the operations on names
	opened atomic.Int64
}

// openJournal starts the journal of a new process for the data directory root.
func openJournal(root string, after func(vfs.Op)) (*journal, error) {
	disk, processes, err := replay(root)
	if err == nil && processes > 0 {
		// The last process may have been killed between an operation and its record. That operation has not
		// returned, so it may be undone. It must be, or else the journal would lack data that this process sees.
		err = export(disk, root)
	}
	if err != nil {
		return nil, err
	}
	file, err := os.Create(journalFile(root, processes)) // open until the process ends
	return &journal{FS: vfs.OS(), root: root, after: after, out: gob.NewEncoder(file)}, err
}

// do executes an operation, and records it if it succeeds. The lock keeps the records in the order of
// the operations.
func (j *journal) do(order *sync.Mutex, r record, file *vfs.File) error {
	order.Lock()
	defer order.Unlock()
	err := r.execute(j.FS, file)
	if _, isData := inside(j.root, r.Name); err != nil || !isData {
		return err
	}
	if err := j.out.Encode(r); err != nil {
		return err
	}
	j.after(vfs.Op{Kind: r.Kind, Name: r.Name, To: r.To})
	return nil
}

// onName executes an operation that needs no open file.
func (j *journal) onName(kind vfs.Kind, name, to string) error {
	return j.do(&j.names, record{Kind: kind, Name: name, To: to}, new(vfs.File))
}

func (j *journal) open(kind vfs.Kind, name string) (vfs.File, error) {
	f := &journaledFile{journal: j, number: j.opened.Add(1)}
	if err := j.do(&j.names, record{Kind: kind, Name: name, File: f.number}, &f.File); err != nil {
		return nil, err
	}
	return f, nil
}

// The methods of vfs.FS that need a record. Open is among them, because a reader can sync a file.

func (j *journal) Remove(name string) error     { return j.onName(vfs.OpRemove, name, "") }
func (j *journal) Rename(from, to string) error { return j.onName(vfs.OpRename, from, to) }
func (j *journal) MkdirAll(dir string) error    { return j.onName(vfs.OpMkdir, dir, "") }
func (j *journal) SyncDir(dir string) error     { return j.onName(vfs.OpSyncDir, dir, "") }

func (j *journal) Create(name string) (vfs.File, error)        { return j.open(vfs.OpCreate, name) }
func (j *journal) Open(name string) (vfs.File, error)          { return j.open(vfs.OpOpen, name) }
func (j *journal) OpenReadWrite(name string) (vfs.File, error) { return j.open(opOpenReadWrite, name) }

// CacheID changes with each new journal. The file itself is of no use, because each process exports it again.
func (j *journal) CacheID(string) string {
	return j.FS.CacheID(filepath.Join(journalDir(j.root), "base"))
}

// journaledFile is an open file whose changes are recorded.
type journaledFile struct {
	vfs.File
	journal *journal
	number  int64
	// changing makes a write wait for a running sync, so that the sync does not count for it.
	changing sync.Mutex
	offset   int64 // of the next Read or Write
}

func (f *journaledFile) do(r record) error {
	r.Name = f.Name()
	r.File = f.number
	return f.journal.do(&f.changing, r, &f.File)
}

// Read implements [vfs.File].
func (f *journaledFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

// Write implements [vfs.File].
func (f *journaledFile) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

// WriteAt implements [vfs.File].
func (f *journaledFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.do(record{Kind: vfs.OpWrite, Off: off, Data: p}); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Truncate implements [vfs.File].
func (f *journaledFile) Truncate(size int64) error {
	return f.do(record{Kind: vfs.OpTruncate, Size: size})
}

// Allocate implements [vfs.File].
func (f *journaledFile) Allocate(off, n int64) error {
	return f.do(record{Kind: vfs.OpAllocate, Off: off, Size: n})
}

// Sync implements [vfs.File].
func (f *journaledFile) Sync() error { return f.do(record{Kind: vfs.OpSync}) }

// BypassCache implements [vfs.File].
func (f *journaledFile) BypassCache() {
	_ = f.do(record{Kind: opBypassCache}) // a broken journal also fails the next write
}
