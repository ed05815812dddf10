package undo

import (
	"errors"
	"runtime/debug"
)

// ErrMemory is returned when an operation needs more memory than Past.FreeMemory reports to be
// available.
var ErrMemory = errors.New("the earlier state does not fit into the free memory of the client's container")

// checkEveryBytes is how much a replay may grow between measurements of the free memory.
const checkEveryBytes = 1 << 20

// memoryGuard stops a replay of the change log, which rebuilds keys in the client's memory, before
// that memory runs out. It measures the free memory instead of counting its own allocations,
// because other processes may share the same memory.
type memoryGuard struct {
	free    func() int64 // nil if there is no limit
	checked int64        // size passed to check at the last measurement
}

// reserve returns ErrMemory unless the given number of additional bytes can be allocated. It does
// not set any memory aside. Small allocations are always allowed. Before failing, reserve forces a
// garbage collection and measures again.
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

// check returns ErrMemory if a gradually growing structure, currently of the given size, must not
// grow any further.
func (g *memoryGuard) check(size int64) error {
	// If the structure has shrunk, measure further growth from its new size.
	g.checked = min(g.checked, size)
	if size-g.checked < checkEveryBytes {
		return nil
	}
	g.checked = size
	return g.reserve(checkEveryBytes)
}

// Reserve returns ErrMemory unless the process can allocate the given number of additional bytes.
func (p *Past) Reserve(bytes int64) error { return (&memoryGuard{free: p.FreeMemory}).reserve(bytes) }

// Size summarizes the keys written by Plan.Write.
type Size struct {
	Keys      int64
	NameBytes int64
	Bytes     int64 // total size of names and values
	Largest   int64 // size of the largest value
}
