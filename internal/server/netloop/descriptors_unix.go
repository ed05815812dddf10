//go:build unix

package netloop

import "golang.org/x/sys/unix"

// DescriptorLimit returns the number of files that the process may open (the soft RLIMIT_NOFILE),
// or 0 if the limit is unknown. DivideDescriptors uses the result to limit the number of client
// connections, so that clients cannot take the descriptors that the log and snapshots need.
func DescriptorLimit() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	// Cap the limit, because "unlimited" is a huge value that may not fit in an int.
	return int(min(uint64(limit.Cur), 1<<30))
}
