//go:build unix

package netloop

import "golang.org/x/sys/unix"

// DescriptorLimit returns how many files the process may open; 0 if that is not known.
func DescriptorLimit() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(uint64(limit.Cur), 1<<30))
}
