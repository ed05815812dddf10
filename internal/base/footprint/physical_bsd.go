//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package footprint

import "golang.org/x/sys/unix"

// PhysicalMemory returns the size of the machine's memory in bytes, or zero if it is unknown.
func PhysicalMemory() int64 {
	for _, name := range []string{"hw.memsize", "hw.physmem64", "hw.physmem"} { // macOS uses hw.memsize
		if bytes, err := unix.SysctlUint64(name); err == nil {
			return int64(bytes)
		}
	}
	return 0
}
