//go:build unix

package vfs

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile locks f with flock. The lock belongs to the open file, so it is always released when the
// process exits. It also conflicts with a second open of the file by the same process.
func lockFile(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// unlockFile releases the lock on f. Closing f is not enough, because a child process shares the
// open file from the moment it is forked until it executes its program.
func unlockFile(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_UN) }

// syncDir calls fsync on a directory, which makes changes to its entries durable.
func syncDir(dir string) error {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	return cmp.Or(d.Sync(), d.Close())
}
