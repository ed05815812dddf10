package vfs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// CacheID implements [FS]. The ID lets a restarted process tell whether the page cache, and with it
// any unsynced writes, has survived. It combines the boot ID, the mount, and the file's inode
// number and change time.
func (osFS) CacheID(name string) string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var file unix.Statx_t
	const fields = unix.STATX_INO | unix.STATX_CTIME | unix.STATX_MNT_ID_UNIQUE
	if err != nil || unix.Statx(unix.AT_FDCWD, name, 0, fields, &file) != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d/%d/%d.%d", bytes.TrimSpace(boot), mountID(&file), file.Ino, file.Ctime.Sec, file.Ctime.Nsec)
}

// mountID returns a number that changes whenever the file system containing file is remounted.
//
// It prefers the inode number of the directory that ext4 and XFS create in sysfs when they open a
// device. That number changes with each mount and is the same in all containers. The kernel's mount
// ID is only a fallback, because it changes each time a container starts even though the page cache
// survives, and because Linux versions before 6.8 reuse mount IDs.
func mountID(file *unix.Statx_t) uint64 {
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", file.Dev_major, file.Dev_minor))
	if err != nil {
		return file.Mnt_id
	}
	for _, driver := range []string{"ext4", "xfs"} {
		var dir unix.Stat_t
		if unix.Stat(filepath.Join("/sys/fs", driver, filepath.Base(device)), &dir) == nil {
			return dir.Ino
		}
	}
	return file.Mnt_id
}
