package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate implements File.Allocate. macOS can reserve blocks only at the end of a file, so holes
// in the existing part remain.
func allocate(f *os.File, off, n int64) error {
	info, err := f.Stat()
	if err != nil || off+n <= info.Size() {
		return err
	}
	request := unix.Fstore_t{Flags: unix.F_ALLOCATEALL, Posmode: unix.F_PEOFPOSMODE, Length: off + n - info.Size()}
	// File systems that cannot reserve blocks return ENOTSUP, which matches errors.ErrUnsupported.
	if err := unix.FcntlFstore(f.Fd(), unix.F_PREALLOCATE, &request); err != nil {
		return &os.PathError{Op: "preallocate", Path: f.Name(), Err: err}
	}
	return f.Truncate(off + n) // F_PREALLOCATE does not change the size
}
