package backup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// A Folder is a storage location for a backup or a series of backups. It is either a local
// directory (see [Local]) or a prefix in object storage (see package s3).
//
// A Folder is safe for concurrent use, and every change is durable by the time the method returns.
// Errors about a missing file match os.ErrNotExist.
type Folder interface {
	// String returns the folder's path or URL, for use in messages.
	String() string
	// Path returns the path or URL of the named file, for use in messages.
	Path(name string) string
	// Sub returns the named subfolder, which need not exist yet.
	Sub(name string) Folder

	// List returns the sorted names of the files and subfolders. A folder that does not exist is
	// treated as empty.
	List() ([]string, error)
	// Open opens a file for reading.
	Open(name string) (snapshot.File, error)
	// Put atomically creates or replaces a file with the data produced by write. On failure, the
	// file is left unchanged. If the error matches ErrUploadLost, the caller should retry from the
	// beginning.
	Put(name string, write func(io.Writer) error) error
	// Rename renames a small file. It need not be atomic, so both names may exist after a crash.
	Rename(from, to string) error
	// Remove removes a file. Removing a file that does not exist is not an error.
	Remove(name string) error

	// Make creates the folder and its parents if necessary, and reports whether it created the
	// folder.
	Make() (made bool, err error)
	// Delete removes the folder itself, which must be empty.
	Delete() error
	// Lock excludes other processes until the returned Closer is closed. It returns vfs.ErrLocked
	// if another process holds the lock, or errors.ErrUnsupported if the storage has no locks.
	Lock() (io.Closer, error)
}

// An ObjectFolder is a Folder in object storage, as are its subfolders.
type ObjectFolder interface {
	Folder
	// ListReadable is like List, but omits the files in an archival storage class.
	ListReadable() ([]string, error)
	// FailingFast returns the same folder for a caller that has its own retries. Its methods report a
	// temporary error after a few seconds instead of a minute.
	FailingFast() Folder
}

// ErrCold is returned for a file that a lifecycle rule has moved to cold storage. Its bytes are
// presumably intact.
var ErrCold = errors.New("the object is in an archival storage class, such as Glacier, and must be " +
	"restored in the object store before it can be read")

// ErrUploadLost is returned if the object store has discarded a multipart upload or corrupted one
// of its parts.
var ErrUploadLost = errors.New("the object store lost part of the upload")

// ObjectScheme is the URL prefix of a folder in object storage.
const ObjectScheme = "s3://"

// IsObjectURL reports whether location refers to object storage.
func IsObjectURL(location string) bool { return strings.HasPrefix(location, ObjectScheme) }

// CheckPlace validates a location entered by a user, which must be a local path or an s3:// URL.
func CheckPlace(location string) error {
	if IsObjectURL(location) {
		return nil
	}
	return vfs.CheckPath(location, "a local path or "+ObjectScheme+"BUCKET/PREFIX")
}

const (
	lockName = ".lock"
	// syncEvery is the number of bytes written to a file between syncs.
	syncEvery = 32 << 20
)

// Local returns a Folder for the directory dir in fs.
func Local(fs vfs.FS, dir string) Folder { return directory{fs, dir} }

// directory implements Folder for a local directory. Put writes a temporary file, syncs it and
// renames it into place, and every change ends by syncing the directory.
type directory struct {
	fs  vfs.FS
	dir string
}

func (d directory) String() string           { return d.dir }
func (d directory) Path(name string) string  { return filepath.Join(d.dir, name) }
func (d directory) Sub(name string) Folder   { return directory{d.fs, d.Path(name)} }
func (d directory) Lock() (io.Closer, error) { return d.fs.Lock(d.Path(lockName)) }

func (d directory) Open(name string) (snapshot.File, error) { return d.fs.Open(d.Path(name)) }

func (d directory) List() ([]string, error) {
	names, err := d.fs.List(d.dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

func (d directory) Put(name string, write func(io.Writer) error) error {
	temporary := name + tmpSuffix
	f, err := d.fs.Create(d.Path(temporary))
	if err != nil {
		return err
	}
	err = write(&syncingWriter{file: f})
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = d.Rename(temporary, name)
	}
	if err != nil {
		return errors.Join(err, d.Remove(temporary))
	}
	return nil
}

// syncingWriter syncs its file at regular intervals, so that the final sync of a large file is
// quick.
type syncingWriter struct {
	file     vfs.File
	unsynced int
}

func (w *syncingWriter) Write(data []byte) (int, error) {
	n, err := w.file.Write(data)
	w.unsynced += n
	if err == nil && w.unsynced >= syncEvery {
		w.unsynced = 0
		err = w.file.Sync()
	}
	return n, err
}

func (d directory) Rename(from, to string) error {
	if err := d.fs.Rename(d.Path(from), d.Path(to)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.dir)
}

func (d directory) Remove(name string) error {
	err := d.fs.Remove(d.Path(name))
	if err == nil || errors.Is(err, os.ErrNotExist) {
		err = d.fs.SyncDir(d.dir)
	}
	if errors.Is(err, os.ErrNotExist) { // the directory does not exist either
		return nil
	}
	return err
}

func (d directory) Make() (made bool, err error) {
	_, err = d.fs.Stat(d.dir)
	return errors.Is(err, os.ErrNotExist), vfs.MkdirAllSync(d.fs, d.dir)
}

func (d directory) Delete() error {
	if err := d.fs.Remove(d.dir); err != nil {
		return err
	}
	return d.fs.SyncDir(filepath.Dir(d.dir))
}
