package snapshot

import (
	"errors"
	"fmt"
)

var (
	// ErrCorrupt indicates that a file is corrupt. It is wrapped in a *FileError that gives the
	// location.
	ErrCorrupt = errors.New("snapshot is corrupt")
	// ErrVersion indicates that a file is intact but uses a format version that this binary does
	// not support. This is not corruption, so the file is not renamed.
	ErrVersion = errors.New("snapshot has an unknown format version")
	// ErrForeign indicates that a file is intact but belongs to another cluster, or to a data
	// directory with a different number of partitions.
	ErrForeign = errors.New("snapshot belongs to another data directory")
)

// FileError describes a problem at a specific offset in a snapshot file. It wraps Kind, which is
// ErrCorrupt, ErrVersion or ErrForeign.
type FileError struct {
	Path   string
	Offset int64
	Kind   error
	Reason string
}

func (e *FileError) Error() string {
	return fmt.Sprintf("%s: %v: at offset %d: %s", e.Path, e.Kind, e.Offset, e.Reason)
}

func (e *FileError) Unwrap() error { return e.Kind }

// corrupt returns a *FileError that wraps ErrCorrupt.
func corrupt(path string, off int64, format string, args ...any) error {
	return &FileError{Path: path, Offset: off, Kind: ErrCorrupt, Reason: fmt.Sprintf(format, args...)}
}
