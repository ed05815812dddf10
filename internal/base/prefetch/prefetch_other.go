//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// Line is a hint to start loading the CPU cache line that contains the given address. It is
// implemented only on amd64 and arm64, and does nothing here. Omitting the hint affects only speed.
func Line(unsafe.Pointer) {}

// Lines is like Line for several consecutive cache lines. It also does nothing on this
// architecture.
func Lines(unsafe.Pointer, int) {}
