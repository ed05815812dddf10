//go:build !unix

package netloop

// DescriptorLimit returns 0, because this platform does not have a limit on open files.
func DescriptorLimit() int { return 0 }
