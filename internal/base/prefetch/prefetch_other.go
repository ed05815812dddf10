//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// Line does nothing on this architecture. Prefetching is only a hint, so it is safe to omit.
func Line(unsafe.Pointer) {}

// Lines does nothing on this architecture.
func Lines(unsafe.Pointer, int) {}
