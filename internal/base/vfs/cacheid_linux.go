package vfs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

func (osFS) CacheID(name string) string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var file unix.Statx_t
	const fields = unix.STATX_INO | unix.STATX_CTIME | unix.STATX_MNT_ID_UNIQUE
	if err != nil || unix.Statx(unix.AT_FDCWD, name, 0, fields, &file) != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d/%d/%d.%d", bytes.TrimSpace(boot), mountID(&file), file.Ino, file.Ctime.Sec, file.Ctime.Nsec)
}

// mountID returns a number that changes when the file system of a file is mounted again.
//
// The kernel's id of a mount is only the second choice: each start of a container gets a new one, although the
// cache has survived, and Linux before 6.8 reuses the ids. But ext4 and XFS create a directory in sysfs when they
// open a device. It gets a new inode number each time, which is the same in all containers.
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
