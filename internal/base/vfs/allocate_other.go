//go:build !linux && !darwin && !windows

package vfs

import (
	"errors"
	"os"
)

// allocate cannot reserve disk blocks on this platform, so the caller has to write zeros instead.
func allocate(f *os.File, _, _ int64) error {
	return pathError("allocate", f.Name(), errors.ErrUnsupported)
}
