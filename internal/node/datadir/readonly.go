package datadir

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// errReadOnly is the error of every change during a check.
var errReadOnly = errors.New("the check changes nothing")

// readOnly returns a view of a file system that refuses all changes. With it [Check] can run the log's own
// recovery, which reads everything and stops at its first change.
func readOnly(fs vfs.FS) vfs.FS {
	return readOnlyFS{vfs.Inject(fs, func(op vfs.Op) error {
		if op.Kind.Changes() || op.Kind == vfs.OpLock {
			return errReadOnly
		}
		return nil
	})}
}

type readOnlyFS struct{ vfs.FS }

func (readOnlyFS) OpenReadWrite(string) (vfs.File, error) { return nil, errReadOnly }

// MkdirAll and SyncDir do nothing and return no error, because only later changes would depend on them.
func (readOnlyFS) MkdirAll(string) error { return nil }
func (readOnlyFS) SyncDir(string) error  { return nil }
