//go:build linux || darwin || freebsd

package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// DiskSpace measures the file system that contains dir. Like df, it excludes the blocks that are
// reserved for the superuser.
func DiskSpace(dir string) (Space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return Space{}, fmt.Errorf("free space of %s: %w", dir, err)
	}
	free := uint64(max(st.Bavail, 0)) * uint64(st.Bsize)
	return Space{
		Free: free, Size: free + (st.Blocks-st.Bfree)*uint64(st.Bsize),
		FreeInodes: uint64(max(st.Ffree, 0)), Inodes: st.Files,
	}, nil
}
