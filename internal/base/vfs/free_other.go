//go:build !linux && !darwin && !freebsd

package vfs

import "math"

// Free returns a huge number, because this system has no call for the free space. Callers use the
// result only to warn early.
func (osFS) Free(string) (uint64, error) { return math.MaxUint64, nil }
