package datadir

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// OpenCopy opens a data directory as a read-only source of data, and prevents any server from
// starting on it until Close is called. Disaster recovery uses it to read the surviving directories
// of a lost cluster, which may be the last copies of the data.
//
// It also returns a file system through which the caller can run the normal recovery code without
// changing the directory. That file system ignores renames, and rejects all other modifications
// with an error for which IsReadOnly returns true. Opening the write-ahead log writes only after it
// has read the last record, so that error marks the end of the replay.
func OpenCopy(fs vfs.FS, path string) (*Dir, vfs.FS, error) {
	lock, err := lockIfExists(fs, path)
	if err != nil {
		return nil, nil, err
	}
	d, err := openReadOnly(fs, path)
	if err != nil {
		lock.Close()
		return nil, nil, err
	}
	d.lock = lock
	return d, copyFS{d.fs}, nil
}

// openReadOnly applies the same rules as Open, but neither locks nor modifies the directory.
func openReadOnly(fs vfs.FS, path string) (*Dir, error) {
	d := &Dir{fs: readOnly(fs), path: path}
	// An empty Want accepts any cluster and any number of partitions.
	exists, err := d.validate(Want{})
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, fmt.Errorf("data directory %s contains no data", path)
	}
	return d, d.readState()
}

// copyFS ignores renames, so that a corrupt snapshot stays in place when recovery tries to move it
// aside.
type copyFS struct{ vfs.FS }

func (copyFS) Rename(_, _ string) error { return nil }

// IsReadOnly reports whether err was caused by an attempt to modify a file system returned by
// OpenCopy.
func IsReadOnly(err error) bool { return errors.Is(err, errReadOnly) }
