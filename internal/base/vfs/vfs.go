package vfs

import (
	"errors"
	"io"
)

// ErrLocked is returned by [FS.Lock] when another process holds the lock.
var ErrLocked = errors.New("locked by another process")

// ErrCopyOnWrite is returned by [File.Allocate] for a file whose blocks cannot be overwritten in
// place, and which has to be replaced with a new file to change that.
var ErrCopyOnWrite = errors.New("the file is copy-on-write")

// FS is a file system. Paths use the platform's syntax, and all methods are safe for concurrent
// use. Operations on a file that does not exist return an error that matches os.ErrNotExist.
type FS interface {
	// Create creates a file, or truncates it if it exists, and opens it for reading and writing.
	Create(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// OpenReadWrite opens an existing file for reading and writing.
	OpenReadWrite(name string) (File, error)
	// Remove removes a file or an empty directory. A directory is empty if List returns no names
	// for it. The file must not be open for writing.
	Remove(name string) error
	// Rename atomically renames a file, replacing any existing file with the new name. The file
	// must not be open for writing, and the file that it replaces must not be open at all. A
	// directory can be renamed only while none of its files is open.
	Rename(oldname, newname string) error
	// MkdirAll creates a directory and its parents. It is not an error if the directory exists.
	MkdirAll(dir string) error
	// List returns the sorted base names of a directory's entries. It omits files that file systems
	// and file managers create automatically, such as lost+found and .DS_Store, so a directory that
	// contains only such files appears empty.
	List(dir string) ([]string, error)
	// Stat returns information about a file or directory.
	Stat(name string) (Info, error)
	// SyncDir makes all file creations, renames and removals in a directory durable.
	SyncDir(dir string) error
	// Lock acquires an exclusive lock on a file, creating the file if necessary. The lock is
	// released when the result is closed or the process exits. Lock does not block, and returns
	// [ErrLocked] if another process holds the lock.
	Lock(name string) (io.Closer, error)
	// Free returns the number of bytes available to this process on the file system that contains dir.
	Free(dir string) (uint64, error)
	// CacheID returns a string that identifies both the named file, which must never be modified,
	// and the page cache of its file system. If a process obtains the same ID as an earlier
	// process, it can see that process's unsynced writes. The ID changes after a reboot or a
	// remount, and differs for a copy of the file. An empty string means that the ID is unknown.
	CacheID(name string) string
}

// BlockBytes is the block size for direct I/O. See [File.BypassCache].
const BlockBytes = 4096

// wholeBlocks rounds n up to a multiple of BlockBytes.
func wholeBlocks(n int) int { return (n + BlockBytes - 1) / BlockBytes * BlockBytes }

// File is an open file. Reads and writes at different offsets may run concurrently.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Closer
	// Sync makes the file's contents and size durable, like fdatasync. It does not sync the file's
	// directory entry, which requires [FS.SyncDir]. If Sync fails, the state of the data on disk is
	// unknown, even if a later call succeeds. The file must be open for writing.
	Sync() error
	// Truncate changes the size of the file. If the file grows, the new bytes read as zeros.
	Truncate(size int64) error
	// Allocate reserves disk blocks for n bytes starting at off, growing the file if necessary, so
	// that later writes to that range cannot fail because the disk is full. Existing contents are
	// unchanged, and bytes that were never written read as zeros. If the file system cannot reserve
	// blocks, the error matches errors.ErrUnsupported, and the caller can write zeros to achieve
	// the same effect.
	//
	// On btrfs, Allocate also disables copy-on-write, which is possible only while a file is empty.
	// For an existing file that has it enabled, Allocate reserves the blocks and then returns
	// [ErrCopyOnWrite].
	Allocate(off, n int64) error
	// BypassCache switches WriteAt to direct I/O, which bypasses the page cache, if the file system
	// supports it. This saves CPU time when every write is synced and the data is not read back.
	// Writes must still be synced.
	//
	// After BypassCache, the caller must not use Read, Write or Truncate. Calls to WriteAt must not
	// be concurrent and must not extend the file. Each write may zero the bytes that follow it, up
	// to the next multiple of [BlockBytes].
	BypassCache()
	// Size returns the size of the file in bytes.
	Size() (int64, error)
	// Name returns the path with which the file was opened.
	Name() string
}

// Info describes a file.
type Info struct {
	Size  int64
	IsDir bool
}
