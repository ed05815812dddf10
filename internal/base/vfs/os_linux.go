package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// syncData calls fdatasync. Unlike fsync, it does not write the modification time, which saves a
// journal commit when only existing blocks were overwritten. It still persists a change in the
// file's size.
func syncData(f *os.File) error {
	fd := int(f.Fd())
	for {
		err := unix.Fdatasync(fd)
		if err == nil {
			return nil
		}
		// EINTR does not indicate a disk problem, so it is safe to retry. Any other error must not
		// be retried, because the kernel may have discarded the unwritten pages, and a second call
		// could then succeed although the data is lost.
		if !errors.Is(err, unix.EINTR) {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// allocate implements File.Allocate with fallocate.
func allocate(f *os.File, off, n int64) error {
	fd := int(f.Fd())
	for {
		err := unix.Fallocate(fd, 0, off, n)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
			return fmt.Errorf("allocate %s: %w", f.Name(), errors.ErrUnsupported)
		}
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	}
}
