//go:build !linux && !darwin && !freebsd && !windows

package vfs

import "math"

// DiskSpace reports unlimited space, because querying free space is not supported on this platform.
// Callers use the result only for early warnings.
func DiskSpace(string) (Space, error) { return Space{Free: math.MaxUint64, Size: math.MaxUint64}, nil }
