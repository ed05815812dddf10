//go:build !unix

package metrics

// CPUSeconds is not available on this system.
func CPUSeconds() (user, system float64) { return 0, 0 }

// PeakBytes is not available on this system.
func PeakBytes() int64 { return 0 }
