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

// A record describes one file system or file operation in the journal.
type record struct {
	Kind      vfs.Kind
	Name, To  string
	File      int64 // identifies an open file within one process
	Off, Size int64
	Data      []byte
}

// Additional record kinds, for operations that have no vfs.Kind of their own.
const (
	opOpenReadWrite vfs.Kind = 100 + iota
	opBypassCache
)

// execute performs the operation on disk. It runs once against the real file system, and again
// against the in-memory model whenever the journal is replayed. An operation that opens a file
// stores it in *file, and an operation on an open file reads it from there.
func (r *record) execute(disk vfs.FS, file *vfs.File) (err error) {
	switch f := *file; r.Kind {
	case vfs.OpCreate:
		*file, err = disk.Create(r.Name)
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
	case vfs.OpClose:
		err = f.Close()
	case opBypassCache:
		f.BypassCache()
	}
	return err
}

// journal is a vfs.FS that wraps the operating system's file system and records every change made
// under root. To simulate a power failure, Cut later replays the records on an in-memory disk,
// which tracks the changes that were never synced.
type journal struct {
	vfs.FS
	root  string
	after func(vfs.Op) // called once an operation has been recorded
	out   *gob.Encoder // safe for concurrent use

	dirMu          sync.Mutex // serializes directory operations
	lastFileNumber atomic.Int64
}

// openJournal starts the journal of a new process for the data directory root.
func openJournal(root string, after func(vfs.Op)) (*journal, error) {
	disk, processes, err := replay(root)
	if err == nil && processes > 0 {
		// The previous process may have been killed after performing an operation but before
		// recording it. Rolling that operation back is safe because it never returned. It is also
		// necessary, because otherwise this process would see data that is missing from the
		// journal.
		err = writeBack(disk, root)
	}
	if err != nil {
		return nil, err
	}
	file, err := os.Create(journalFile(root, processes)) // stays open until the process exits
	return &journal{FS: vfs.OS(), root: root, after: after, out: gob.NewEncoder(file)}, err
}

// do performs an operation and records it if it succeeds and its path is under root. It holds mu
// across both steps, so that records appear in the order in which the operations ran.
func (j *journal) do(mu *sync.Mutex, r record, file *vfs.File) error {
	mu.Lock()
	defer mu.Unlock()
	err := r.execute(j.FS, file)
	if _, isData := relativePath(j.root, r.Name); err != nil || !isData {
		return err
	}
	if err := j.out.Encode(r); err != nil {
		return err
	}
	j.after(vfs.Op{Kind: r.Kind, Name: r.Name, To: r.To})
	return nil
}

// doPathOp performs an operation that refers to a path rather than to an open file.
func (j *journal) doPathOp(kind vfs.Kind, name, to string) error {
	return j.do(&j.dirMu, record{Kind: kind, Name: name, To: to}, new(vfs.File))
}

// open opens or creates a file, and assigns it the number by which later records refer to it.
func (j *journal) open(kind vfs.Kind, name string) (vfs.File, error) {
	f := &journaledFile{journal: j, number: j.lastFileNumber.Add(1)}
	if err := j.do(&j.dirMu, record{Kind: kind, Name: name, File: f.number}, &f.File); err != nil {
		return nil, err
	}
	return f, nil
}

// The following vfs.FS methods must be journaled.

func (j *journal) Remove(name string) error     { return j.doPathOp(vfs.OpRemove, name, "") }
func (j *journal) Rename(from, to string) error { return j.doPathOp(vfs.OpRename, from, to) }
func (j *journal) MkdirAll(dir string) error    { return j.doPathOp(vfs.OpMkdir, dir, "") }
func (j *journal) SyncDir(dir string) error     { return j.doPathOp(vfs.OpSyncDir, dir, "") }

func (j *journal) Create(name string) (vfs.File, error)        { return j.open(vfs.OpCreate, name) }
func (j *journal) OpenReadWrite(name string) (vfs.File, error) { return j.open(opOpenReadWrite, name) }

// CacheID returns an ID that changes whenever a new journal is started. It cannot be derived from
// the named file, because every new process recreates that file from the journal.
func (j *journal) CacheID(string) string {
	return j.FS.CacheID(filepath.Join(journalDir(j.root), "base"))
}

// journaledFile is an open file whose changes are recorded.
type journaledFile struct {
	vfs.File
	journal *journal
	number  int64
	// mu serializes changes to the file. A write waits for a sync in progress, so the journal never
	// shows the write as covered by that sync.
	mu     sync.Mutex
	offset int64 // position of the next Read or Write
}

func (f *journaledFile) do(r record) error {
	r.Name = f.Name()
	r.File = f.number
	return f.journal.do(&f.mu, r, &f.File)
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

// Close implements [vfs.File].
func (f *journaledFile) Close() error { return f.do(record{Kind: vfs.OpClose}) }

// BypassCache implements [vfs.File].
func (f *journaledFile) BypassCache() {
	_ = f.do(record{Kind: opBypassCache}) // if this fails, so will the next write
}
