//go:build !unix

package metrics

// This file provides stubs for platforms without getrusage, so that the package still builds there.
// process_unix.go contains the real implementations, which report the process's CPU time and peak
// resident set size.

// CPUSeconds returns zeros, because CPU time is not available on this platform.
func CPUSeconds() (user, system float64) { return 0, 0 }

// PeakBytes returns zero, because peak memory usage is not available on this platform.
func PeakBytes() int64 { return 0 }
