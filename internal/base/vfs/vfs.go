package vfs

import (
	"errors"
	"io"
)

// ErrLocked is the error of [FS.Lock] when another process holds the lock.
var ErrLocked = errors.New("locked by another process")

// FS is a file system. Paths have the form of the platform. All methods are safe for concurrent use. If a
// file does not exist, errors.Is(err, os.ErrNotExist) is true.
type FS interface {
	// Create creates an empty file for reading and writing. It truncates an existing file.
	Create(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// OpenReadWrite opens an existing file for reading and writing.
	OpenReadWrite(name string) (File, error)
	// Remove removes a file, or a directory in which List finds nothing.
	Remove(name string) error
	// Rename atomically renames a file and replaces an existing file of the new name.
	Rename(oldname, newname string) error
	// MkdirAll creates a directory and its parents. It is not an error if the directory exists.
	MkdirAll(dir string) error
	// List returns the names in a directory, sorted, without the path. It leaves out the files of
	// file systems and file managers, such as lost+found and .DS_Store: a directory that holds
	// nothing else is empty.
	List(dir string) ([]string, error)
	// Stat describes a file or directory.
	Stat(name string) (Info, error)
	// SyncDir makes the changes of a directory durable: files created, renamed or removed in it.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on a file, and creates the file if needed. The lock ends when the result
	// is closed or the process ends. Lock does not wait: if another process holds the lock, it returns
	// [ErrLocked].
	Lock(name string) (io.Closer, error)
	// Free returns the number of bytes available to this process on the file system that contains dir.
	Free(dir string) (uint64, error)
	// CacheID identifies a file that never changes, together with the page cache of its file system. If two
	// processes get the same result, the second one sees the unsynced writes of the first. The result differs
	// after a reboot, after the file system was mounted again, and for a copy. "" means unknown.
	CacheID(name string) string
}

// BlockBytes is the unit of direct I/O, see [File.BypassCache].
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
	// Sync makes the content and size of the file durable (fdatasync), but not its directory entry: see
	// [FS.SyncDir]. After an error the content of the disk is unknown, and a second call that succeeds
	// proves nothing.
	Sync() error
	// Truncate sets the size. An extension reads as zeros.
	Truncate(size int64) error
	// Allocate reserves disk blocks for n bytes from off, and grows the file to include them. Later writes
	// in this range cannot fail because of a full disk. The content does not change; bytes never written
	// read as zeros. If the file system cannot reserve blocks, the error is errors.ErrUnsupported; writing
	// zeros then has the same effect.
	Allocate(off, n int64) error
	// BypassCache lets WriteAt go to the disk directly instead of to the page cache (direct I/O), if
	// the file system can do that. It saves CPU time if each write is synced and not read again.
	// Sync is still needed.
	//
	// From now on, do not use Read, Write and Truncate. Call WriteAt from one goroutine at a time,
	// within the file's size. It may overwrite the bytes after its end with zeros, up to the next
	// multiple of [BlockBytes].
	BypassCache()
	// Size returns the size in bytes.
	Size() (int64, error)
	// Name returns the path with which the file was opened.
	Name() string
}

// Info describes a file.
type Info struct {
	Size  int64
	IsDir bool
}
