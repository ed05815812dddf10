package datadir

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// errReadOnly is returned for every attempt to modify the directory during a check.
var errReadOnly = errors.New("the directory is read-only during a check")

// readOnly returns a view of fs that rejects all modifications. It lets [Check] run the log's own
// recovery code, which reads the whole log and then stops at its first write.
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

// MkdirAll and SyncDir succeed without doing anything. They matter only to later modifications,
// which are rejected anyway.
func (readOnlyFS) MkdirAll(string) error { return nil }
func (readOnlyFS) SyncDir(string) error  { return nil }
