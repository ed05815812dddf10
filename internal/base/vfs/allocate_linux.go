package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// These inode flags are defined in linux/fs.h. The chattr command calls them c and C.
const (
	flagCompress      = 0x00000004
	flagNoCopyOnWrite = 0x00800000
)

// allocate implements File.Allocate with fallocate.
func allocate(f *os.File, off, n int64) error {
	fd := int(f.Fd())
	var before unix.Stat_t
	if err := unix.Fstat(fd, &before); err != nil {
		return pathError("stat", f.Name(), err)
	}
	if before.Size == 0 {
		disableCopyOnWrite(fd)
	}
	err := unix.Fallocate(fd, 0, off, n)
	for errors.Is(err, unix.EINTR) {
		err = unix.Fallocate(fd, 0, off, n)
	}
	// XFS requires free space for the entire range, even if the file already has all of its blocks.
	hasAllBlocks := off+n <= before.Size && before.Blocks*512 >= before.Size
	if err != nil && !(hasAllBlocks && syserr.Is(err, syserr.NoSpace)) {
		return pathError("fallocate", f.Name(), err) // EOPNOTSUPP matches errors.ErrUnsupported
	}
	if _, ok := copiesOnWrite(fd); ok && before.Size > 0 {
		return pathError("fallocate", f.Name(), ErrCopyOnWrite)
	}
	return nil
}

// copiesOnWrite reports whether the file is on btrfs and has copy-on-write enabled, so that every
// write needs new blocks. If so, it also returns the file's inode flags.
func copiesOnWrite(fd int) (flags uint32, ok bool) {
	var fs unix.Statfs_t
	if unix.Fstatfs(fd, &fs) != nil || uint32(fs.Type) != unix.BTRFS_SUPER_MAGIC {
		return 0, false
	}
	flags, err := unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS)
	return flags, err == nil && flags&flagNoCopyOnWrite == 0
}

// disableCopyOnWrite asks btrfs to overwrite the blocks of an empty file in place. Errors are
// ignored, because the file is still usable while the disk has free space.
func disableCopyOnWrite(fd int) {
	flags, ok := copiesOnWrite(fd)
	if !ok {
		return
	}
	// The file may have inherited compression from its directory. Compression requires
	// copy-on-write, and btrfs does not accept both changes in one call.
	if flags&flagCompress != 0 {
		flags &^= flagCompress
		_ = unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, int(flags))
	}
	_ = unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, int(flags|flagNoCopyOnWrite))
}
