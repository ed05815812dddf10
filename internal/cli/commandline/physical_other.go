//go:build !linux && !windows && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd

package commandline

// physicalMemory returns zero, because this system has no known way to report its memory.
func physicalMemory() int64 { return 0 }
