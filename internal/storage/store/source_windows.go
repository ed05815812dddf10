package store

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// mapSource implements source with VirtualAlloc. Its pages use no physical memory until they are
// written, and the garbage collector neither scans nor counts them.
type mapSource struct{}

// defaultSource returns the source that tables use unless a test supplies another.
func defaultSource() source { return mapSource{} }

func (mapSource) alloc(n uintptr) unsafe.Pointer {
	return unsafe.Add(nil, mustCommit(0, n, windows.MEM_RESERVE))
}

// free ignores the error, because releasing a complete allocation cannot fail.
func (mapSource) free(p unsafe.Pointer, _ uintptr) {
	_ = windows.VirtualFree(uintptr(p), 0, windows.MEM_RELEASE)
}

// discard decommits the pages and commits them again, because MEM_RESET would not zero them.
func (mapSource) discard(p unsafe.Pointer, n uintptr) bool {
	if windows.VirtualFree(uintptr(p), n, windows.MEM_DECOMMIT) != nil {
		return false
	}
	mustCommit(uintptr(p), n, 0)
	return true
}

// systemPageSize returns 4 KiB, which Windows uses on every architecture.
func (mapSource) systemPageSize() int { return pageSize }

// mustCommit makes n zeroed bytes accessible at addr, or anywhere if addr is 0, and returns their
// address. It panics on failure (see source.alloc).
func mustCommit(addr, n uintptr, flags uint32) uintptr {
	addr, err := windows.VirtualAlloc(addr, n, windows.MEM_COMMIT|flags, windows.PAGE_READWRITE)
	if err != nil {
		panic(fmt.Sprintf("store: out of memory: cannot commit %d bytes: %v; set a memory limit below the "+
			"machine's available memory", n, err))
	}
	return addr
}
