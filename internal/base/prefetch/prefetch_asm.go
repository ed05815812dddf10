//go:build amd64 || arm64

package prefetch

import "unsafe"

// Line loads the cache line at p. It neither waits nor faults.
//
//go:noescape
func Line(p unsafe.Pointer)

// Lines loads n ≥ 1 cache lines from p on.
//
//go:noescape
func Lines(p unsafe.Pointer, n int)
