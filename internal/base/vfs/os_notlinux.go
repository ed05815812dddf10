//go:build !linux

package vfs

import (
	"errors"
	"fmt"
	"os"
)

// syncData makes the contents of f durable. It uses the standard library's Sync, which on macOS
// also flushes the drive's cache.
func syncData(f *os.File) error { return f.Sync() }

// allocate would reserve disk blocks for a range of f, but that is implemented only on Linux. It
// returns an error that matches errors.ErrUnsupported, so that the caller can write zeros instead.
func allocate(f *os.File, _, _ int64) error {
	return fmt.Errorf("allocate %s: %w", f.Name(), errors.ErrUnsupported)
}

// bypassCache returns f unchanged, because direct I/O is implemented only on Linux.
func bypassCache(f *os.File) randomAccess { return f }
