//go:build !linux && !windows && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd

package footprint

// PhysicalMemory returns zero, because querying the machine's memory is not supported on this
// platform.
func PhysicalMemory() int64 { return 0 }
