//go:build !linux && !windows && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd

package footprint

// PhysicalMemory returns zero, because this system has no known way to report its memory.
func PhysicalMemory() int64 { return 0 }
