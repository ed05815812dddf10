package undo

import (
	"errors"
	"runtime/debug"
)

// ErrMemory means that an operation has stopped, because it needs more memory than Past.FreeMemory reports.
var ErrMemory = errors.New("the earlier state does not fit into the free memory of the client's container")

// checkEveryBytes is how much a replay may grow between two measurements of the free memory.
const checkEveryBytes = 1 << 20

// memoryGuard stops a replay before it exhausts the memory. It measures instead of counting, because other processes
// may share that memory.
type memoryGuard struct {
	free    func() int64 // nil: there is no limit
	checked int64        // the argument of check at its last measurement
}

// reserve returns ErrMemory unless so many more bytes can be allocated. Small amounts are always allowed.
func (g *memoryGuard) reserve(bytes int64) error {
	if g.free == nil || bytes < checkEveryBytes || g.free() >= bytes {
		return nil
	}
	debug.FreeOSMemory()
	if g.free() < bytes {
		return ErrMemory
	}
	return nil
}

// check takes the current size of something that grows in small steps, and returns ErrMemory if it must not grow
// further.
func (g *memoryGuard) check(size int64) error {
	g.checked = min(g.checked, size)
	if size-g.checked < checkEveryBytes {
		return nil
	}
	g.checked = size
	return g.reserve(checkEveryBytes)
}

// Reserve returns ErrMemory unless the process can allocate so many more bytes.
func (p *Past) Reserve(bytes int64) error { return (&memoryGuard{free: p.FreeMemory}).reserve(bytes) }

// Size describes the keys that Plan.Write has written.
type Size struct {
	Keys      int64
	NameBytes int64
	Bytes     int64 // of names and values
	Largest   int64 // the bytes of the largest value
}
