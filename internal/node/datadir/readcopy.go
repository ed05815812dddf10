package datadir

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// OpenCopy opens a data directory for reading. No server can start on it until Close. The returned
// file system ignores renames, and refuses all other changes with an error for which
// IsReadOnly is true; the log's own recovery ends with that error after the last record.
func OpenCopy(fs vfs.FS, path string) (*Dir, vfs.FS, error) {
	lock, err := lockIfThere(fs, path)
	if err != nil {
		return nil, nil, err
	}
	d := &Dir{fs: readOnly(fs), path: path, lock: lock}
	exists, err := d.judge(Want{})
	if err == nil && !exists {
		err = fmt.Errorf("data directory %s: no data", path)
	}
	if err == nil {
		err = errors.Join(d.readWatermarks(), d.readHalted())
	}
	if err != nil {
		lock.Close()
		return nil, nil, err
	}
	return d, copyFS{d.fs}, nil
}

// copyFS leaves a damaged snapshot in place when recovery sets it aside.
type copyFS struct{ vfs.FS }

func (copyFS) Rename(_, _ string) error { return nil }

// IsReadOnly reports whether err is a change that a file system of OpenCopy has refused.
func IsReadOnly(err error) bool { return errors.Is(err, errReadOnly) }
