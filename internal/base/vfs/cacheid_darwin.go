package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// CacheID implements [FS]. On macOS, it cannot detect that a volume was remounted as the same
// device without a reboot.
func (osFS) CacheID(name string) string {
	boot, err := unix.Sysctl("kern.bootsessionuuid")
	var file unix.Stat_t
	if err != nil || unix.Stat(name, &file) != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d/%d/%d", boot, file.Dev, file.Ino, file.Ctim.Nano())
}
