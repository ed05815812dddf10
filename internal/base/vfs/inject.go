package vfs

import (
	"cmp"
	"io"
)

// Kind identifies a type of file system or file operation.
type Kind uint8

// The operations for which [Inject] calls the hook.
const (
	OpCreate Kind = iota + 1
	OpOpen
	OpRemove
	OpRename
	OpMkdir
	OpList
	OpStat
	OpSyncDir
	OpLock
	OpFree
	OpRead
	OpWrite
	OpSync
	OpTruncate
	OpAllocate
	OpClose
)

var kindNames = [...]string{
	OpCreate: "create", OpOpen: "open", OpRemove: "remove", OpRename: "rename", OpMkdir: "mkdir",
	OpList: "list", OpStat: "stat", OpSyncDir: "syncdir", OpLock: "lock", OpFree: "free", OpRead: "read",
	OpWrite: "write", OpSync: "sync", OpTruncate: "truncate", OpAllocate: "allocate", OpClose: "close",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return "unknown"
}

// Changes reports whether the operation can affect what survives a power failure. If it cannot,
// crashing just before the operation is equivalent to crashing just after it.
func (k Kind) Changes() bool {
	switch k {
	case OpCreate, OpRemove, OpRename, OpMkdir, OpSyncDir, OpWrite, OpSync, OpTruncate, OpAllocate:
		return true
	}
	return false
}

// Op describes an operation that is about to be performed.
type Op struct {
	Kind Kind
	Name string // the file or directory; for a rename, the old name
	To   string // for a rename, the new name
	Off  int64  // offset or new size; -1 for a sequential read or write
	Len  int    // bytes to read, write or allocate
}

// Inject wraps fs so that hook is called before each operation. The hook runs on the caller's
// goroutine with no locks held, and may block to simulate a hung disk. If it returns an error, the
// operation is skipped and fails with that error.
func Inject(fs FS, hook func(Op) error) FS { return &injectFS{fs: fs, hook: hook} }

// injectFS is the FS returned by Inject.
type injectFS struct {
	fs   FS
	hook func(Op) error
}

// runHook calls the hook for an operation on the named file or directory.
func (i *injectFS) runHook(kind Kind, name string) error { return i.hook(Op{Kind: kind, Name: name}) }

func (i *injectFS) Create(name string) (File, error) { return i.open(OpCreate, name, i.fs.Create) }

func (i *injectFS) Open(name string) (File, error) { return i.open(OpOpen, name, i.fs.Open) }

func (i *injectFS) OpenReadWrite(name string) (File, error) {
	return i.open(OpOpen, name, i.fs.OpenReadWrite)
}

func (i *injectFS) Remove(name string) error {
	if err := i.runHook(OpRemove, name); err != nil {
		return err
	}
	return i.fs.Remove(name)
}

func (i *injectFS) Rename(oldname, newname string) error {
	if err := i.hook(Op{Kind: OpRename, Name: oldname, To: newname}); err != nil {
		return err
	}
	return i.fs.Rename(oldname, newname)
}

func (i *injectFS) MkdirAll(dir string) error {
	if err := i.runHook(OpMkdir, dir); err != nil {
		return err
	}
	return i.fs.MkdirAll(dir)
}

// query calls the hook and then, if the hook succeeds, returns the result of do.
func query[T any](i *injectFS, kind Kind, name string, do func(string) (T, error)) (zero T, err error) {
	if err := i.runHook(kind, name); err != nil {
		return zero, err
	}
	return do(name)
}

func (i *injectFS) List(dir string) ([]string, error) { return query(i, OpList, dir, i.fs.List) }

func (i *injectFS) Stat(name string) (Info, error) { return query(i, OpStat, name, i.fs.Stat) }

func (i *injectFS) SyncDir(dir string) error {
	if err := i.runHook(OpSyncDir, dir); err != nil {
		return err
	}
	return i.fs.SyncDir(dir)
}

func (i *injectFS) Lock(name string) (io.Closer, error) { return query(i, OpLock, name, i.fs.Lock) }

func (i *injectFS) Free(dir string) (uint64, error) { return query(i, OpFree, dir, i.fs.Free) }

func (i *injectFS) CacheID(name string) string { return i.fs.CacheID(name) }

func (i *injectFS) open(kind Kind, name string, open func(string) (File, error)) (File, error) {
	f, err := query(i, kind, name, open)
	if err != nil {
		return nil, err
	}
	return &injectFile{File: f, hook: i.hook}, nil
}

// injectFile wraps a File with the hook. Name, Size and BypassCache pass through without calling
// it.
type injectFile struct {
	File
	hook func(Op) error
}

// runHook calls the hook for an operation on n bytes of the file at offset off.
func (f *injectFile) runHook(kind Kind, off int64, n int) error {
	return f.hook(Op{Kind: kind, Name: f.Name(), Off: off, Len: n})
}

func (f *injectFile) Read(p []byte) (int, error) {
	if err := f.runHook(OpRead, -1, len(p)); err != nil {
		return 0, err
	}
	return f.File.Read(p)
}

func (f *injectFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.runHook(OpRead, off, len(p)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func (f *injectFile) Write(p []byte) (int, error) {
	if err := f.runHook(OpWrite, -1, len(p)); err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

func (f *injectFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.runHook(OpWrite, off, len(p)); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f *injectFile) Sync() error {
	if err := f.runHook(OpSync, 0, 0); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *injectFile) Truncate(size int64) error {
	if err := f.runHook(OpTruncate, size, 0); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f *injectFile) Allocate(off, n int64) error {
	if err := f.runHook(OpAllocate, off, int(n)); err != nil {
		return err
	}
	return f.File.Allocate(off, n)
}

func (f *injectFile) Close() error {
	// As with close(2), the file is closed even if the call fails.
	return cmp.Or(f.runHook(OpClose, 0, 0), f.File.Close())
}
