package vfs

import (
	"errors"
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
