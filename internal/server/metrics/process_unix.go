//go:build unix

package metrics

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// CPUSeconds returns the process's CPU time so far.
func CPUSeconds() (user, system float64) {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0, 0
	}
	seconds := func(tv unix.Timeval) float64 { return float64(tv.Sec) + float64(tv.Usec)/1e6 }
	return seconds(u.Utime), seconds(u.Stime)
}

// PeakBytes returns the most physical memory that the process has used.
func PeakBytes() int64 {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	if runtime.GOOS == "darwin" {
		return int64(u.Maxrss)
	}
	return int64(u.Maxrss) * 1024
}
