//go:build !unix

package netloop

// DescriptorLimit returns the number of files that the process may open, from which
// DivideDescriptors derives the maximum number of client connections. This platform does not have
// Unix's RLIMIT_NOFILE, so the result is always 0, which means no limit.
func DescriptorLimit() int { return 0 }
