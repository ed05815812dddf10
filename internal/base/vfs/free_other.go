//go:build !linux && !darwin && !freebsd && !windows

package vfs

import "math"

// DiskSpace reports unlimited space, because querying free space is not supported on this platform.
// Callers use the result only for early warnings.
func DiskSpace(string) (free, size uint64, err error) { return math.MaxUint64, math.MaxUint64, nil }
