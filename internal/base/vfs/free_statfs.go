//go:build linux || darwin || freebsd

package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// DiskSpace returns the free space and the size of the file system that contains dir. Like df, it
// excludes the blocks that are reserved for the superuser.
func DiskSpace(dir string) (free, size uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	free = uint64(max(st.Bavail, 0)) * uint64(st.Bsize)
	return free, free + (st.Blocks-st.Bfree)*uint64(st.Bsize), nil
}
