//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package store

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapSource allocates anonymous private mappings from the kernel. Their pages use no physical
// memory until they are written, and the garbage collector neither scans nor counts them.
type mapSource struct{}

func defaultSource() source { return mapSource{} }

func (mapSource) alloc(n uintptr) unsafe.Pointer {
	p, err := unix.MmapPtr(-1, 0, nil, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		panic(fmt.Sprintf(
			"store: out of memory: cannot map %d bytes: %v; set a memory limit below the machine's "+
				"available memory", n, err))
	}
	adviseSmallPages(p, n)
	return p
}

// free unmaps memory. Unmapping can fail if it would split a memory area and the process is already
// at the kernel's limit on the number of areas. In that case free discards the pages instead, so
// that only address space is leaked.
func (s mapSource) free(p unsafe.Pointer, n uintptr) {
	if err := unix.MunmapPtr(p, n); err != nil {
		s.discard(p, n)
	}
}

func (mapSource) discard(p unsafe.Pointer, n uintptr) bool { return adviseUnneeded(p, n) }
