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

// Folder is the place of a backup, or of a series of them: a directory (Local), or a prefix in object
// storage (package s3). It is safe for concurrent use. All changes are durable when their method returns.
// If a file does not exist, errors.Is(err, os.ErrNotExist) is true.
type Folder interface {
	// String returns the path or URL, for messages.
	String() string
	// Path returns the path or URL of a file, for messages.
	Path(name string) string
	// Sub returns a folder in this one. It need not exist.
	Sub(name string) Folder

	// List returns the names of the files and folders, sorted. A missing folder is empty.
	List() ([]string, error)
	// Open opens a file for reading.
	Open(name string) (snapshot.File, error)
	// Put creates or replaces a file with what write writes. If that fails, the file stays as it was.
	// After ErrUploadLost, the caller should begin again.
	Put(name string, write func(io.Writer) error) error
	// Rename renames a small file. After a crash, both names may exist.
	Rename(from, to string) error
	// Remove removes a file. It is not an error if that is missing.
	Remove(name string) error

	// Make creates the folder and its parents, and reports whether it was missing.
	Make() (made bool, err error)
	// Delete removes the folder, which is empty.
	Delete() error
	// Lock keeps other processes out until the result is closed. Errors: vfs.ErrLocked, errors.ErrUnsupported.
	Lock() (io.Closer, error)
}

// ErrUploadLost means that a store has dropped an upload in parts, or has spoiled one of the parts.
var ErrUploadLost = errors.New("the store has lost a part of the upload")

// ObjectScheme begins the URL of a folder in object storage.
const ObjectScheme = "s3://"

// IsObjectURL reports whether a place is in object storage.
func IsObjectURL(place string) bool { return strings.HasPrefix(place, ObjectScheme) }

// CheckPlace returns an error unless a user's input is a local path or begins with s3://.
func CheckPlace(place string) error {
	if IsObjectURL(place) {
		return nil
	}
	return vfs.CheckPath(place, "a local path or "+ObjectScheme+"BUCKET/PREFIX")
}

const (
	lockName = ".lock"
	// syncEvery is the maximum number of written but unsynced bytes of a file.
	syncEvery = 32 << 20
)

// Local returns a directory as a Folder.
func Local(fs vfs.FS, dir string) Folder { return directory{fs, dir} }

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

// syncingWriter keeps the last sync of a large file short.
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
	if errors.Is(err, os.ErrNotExist) { // the directory is missing, too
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
