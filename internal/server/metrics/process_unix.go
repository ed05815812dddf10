//go:build unix

package metrics

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// CPUSeconds returns the user and system CPU time that the process has consumed.
func CPUSeconds() (user, system float64) {
	u := resourceUsage()
	return float64(u.Utime.Nano()) / 1e9, float64(u.Stime.Nano()) / 1e9
}

// resourceUsage returns the process's resource usage, or zeros if the system call fails.
func resourceUsage() (u unix.Rusage) {
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u)
	return u
}

// PeakBytes returns the process's peak resident set size in bytes.
func PeakBytes() int64 {
	peak := int64(resourceUsage().Maxrss)
	if runtime.GOOS == "darwin" {
		return peak
	}
	return peak * 1024 // other systems report KiB
}
