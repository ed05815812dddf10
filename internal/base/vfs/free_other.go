//go:build !linux && !darwin && !freebsd && !windows

package vfs

import "math"

// Free reports unlimited space, because querying free space is not supported on this platform.
// Callers use the result only for early warnings.
func (osFS) Free(string) (uint64, error) { return math.MaxUint64, nil }
