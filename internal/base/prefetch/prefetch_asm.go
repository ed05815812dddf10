//go:build amd64 || arm64

package prefetch

import "unsafe"

// Line prefetches the cache line that contains p. It does not wait for the load, and does not fault
// if p is invalid.
//
//go:noescape
func Line(p unsafe.Pointer)

// Lines prefetches n consecutive cache lines starting at p. n must be at least 1.
//
//go:noescape
func Lines(p unsafe.Pointer, n int)
