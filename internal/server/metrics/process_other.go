//go:build !unix

package metrics

// CPUSeconds returns zeros, because CPU time is not available on this platform.
func CPUSeconds() (user, system float64) { return 0, 0 }

// PeakBytes returns zero, because peak memory usage is not available on this platform.
func PeakBytes() int64 { return 0 }
