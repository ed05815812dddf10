package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// CacheID implements [FS]. The ID lets a restarted process tell whether the page cache, and with it
// any unsynced writes, has survived. It combines the boot session, which changes at every reboot,
// with the file's device, inode number and change time, which distinguish the file from a copy. It
// returns "" if any of these is unavailable.
//
// On macOS, it cannot detect that a volume was remounted as the same device without a reboot.
func (osFS) CacheID(name string) string {
	boot, err := unix.Sysctl("kern.bootsessionuuid")
	var file unix.Stat_t
	if err != nil || unix.Stat(name, &file) != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d/%d/%d", boot, file.Dev, file.Ino, file.Ctim.Nano())
}
