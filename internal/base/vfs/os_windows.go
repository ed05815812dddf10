package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// lockFile locks the first byte of f. The lock is released when the handle is closed.
func lockFile(f *os.File) error {
	// The arguments 0, 1, 0 are a reserved field and the low and high halves of the length. The
	// zero Overlapped selects offset 0.
	err := windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// syncDir does nothing, because Windows file systems order directory changes themselves.
func syncDir(string) error { return nil }
