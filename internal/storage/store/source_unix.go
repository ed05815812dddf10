//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package store

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapSource implements source, the supplier of the raw memory in which tables store their entries.
// It allocates anonymous private mappings from the kernel. Their pages use no physical memory until
// they are written, and the garbage collector neither scans nor counts them.
type mapSource struct{}

// defaultSource returns the source that tables use unless a test supplies another.
func defaultSource() source { return mapSource{} }

// alloc maps n zeroed bytes. It panics on failure, because the write that needs the memory is
// already in the log and can no longer be rejected.
func (mapSource) alloc(n uintptr) unsafe.Pointer {
	p, err := unix.MmapPtr(-1, 0, nil, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		panic(fmt.Sprintf(
			"store: out of memory: cannot map %d bytes: %v; set a memory limit below the machine's "+
				"available memory", n, err))
	}
	// Disable huge pages, which would make 2 MiB resident after a write of only a few bytes.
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

// discard releases the physical memory behind some pages but keeps them mapped.
func (s mapSource) discard(p unsafe.Pointer, n uintptr) bool {
	// The kernel would round a partial page up, and erase the live entries that follow the region.
	return (uintptr(p)|n)%uintptr(s.systemPageSize()) == 0 && adviseUnneeded(p, n)
}

func (mapSource) systemPageSize() int { return unix.Getpagesize() }
