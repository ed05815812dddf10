package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// OS returns the operating system's file system.
func OS() FS { return osFS{} }

// osFS implements FS with package os.
type osFS struct{}

// These permissions prevent other users on the machine from reading the data.
const (
	filePerm = 0o600
	dirPerm  = 0o700
)

func (osFS) Create(name string) (File, error) {
	return open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (osFS) Open(name string) (File, error) { return open(name, os.O_RDONLY) }

func (osFS) OpenReadWrite(name string) (File, error) {
	return open(name, os.O_RDWR)
}

func (osFS) Remove(name string) error {
	err := remove(name)
	// ErrExist means that name is a non-empty directory. It can still be removed if it contains
	// only incidental files, such as .DS_Store, which List omits.
	if !errors.Is(err, os.ErrExist) {
		return err
	}
	entries, _ := os.ReadDir(name) // on failure, the final Remove reports an error
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !isIncidental(e.Name()) }) {
		return err
	}
	for _, e := range entries {
		_ = os.Remove(filepath.Join(name, e.Name())) // on failure, the final Remove fails too
	}
	return remove(name)
}

func (osFS) Rename(oldname, newname string) error { return rename(oldname, newname) }

func (osFS) MkdirAll(dir string) error { return os.MkdirAll(dir, dirPerm) }

func (osFS) List(dir string) ([]string, error) {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	return visibleNames(names), nil
}

func (osFS) Stat(name string) (Info, error) {
	fi, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return Info{Size: fi.Size(), IsDir: fi.IsDir()}, nil
}

func (osFS) SyncDir(dir string) error { return syncDir(dir) }

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := openFile(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return osLock{f}, nil
}

// osLock is a file on which this process holds a lock.
type osLock struct{ file *os.File }

func (l osLock) Close() error { return cmp.Or(unlockFile(l.file), l.file.Close()) }

// osFile adapts an *os.File to the File interface.
type osFile struct {
	*os.File
	content randomAccess // the *os.File, or a direct I/O wrapper after BypassCache
}

type randomAccess interface {
	io.ReaderAt
	io.WriterAt
}

func open(name string, flag int) (File, error) {
	f, err := openFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &osFile{f, f}, nil
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) { return f.content.ReadAt(p, off) }

func (f *osFile) WriteAt(p []byte, off int64) (int, error) { return f.content.WriteAt(p, off) }

func (f *osFile) BypassCache() { f.content = bypassCache(f.File) }

func (f *osFile) Sync() error { return syncData(f.File) }

func (f *osFile) Allocate(off, n int64) error { return allocate(f.File, off, n) }

func (f *osFile) Size() (int64, error) {
	fi, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}

// Free implements [FS].
func (osFS) Free(dir string) (uint64, error) {
	space, err := DiskSpace(dir)
	return space.Free, err
}

// Space describes how full a file system is.
type Space struct {
	Free, Size         uint64 // in bytes
	FreeInodes, Inodes uint64 // both are zero if the number of files is not limited
}
