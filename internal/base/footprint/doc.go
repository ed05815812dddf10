// Package footprint measures the total memory used by the process and keeps it within a budget, so
// that the server slows down or rejects writes instead of being killed for running out of memory.
//
//	b := footprint.NewBudget(bytes, footprint.OwnProcess()) // bytes is the memory available
//	stop := b.Start(heapLimit)                              // heapLimit returns a cap for the Go heap
//	defer stop()
//	if b.Level() >= footprint.Short { … make the write wait … }
//
// A server derives its [Budget] from the lowest limit that the system sets, its [Ceiling], and
// follows that limit when it changes. If the node already has more data than the ceiling allows,
// the budget stretches toward the hard limit until data is deleted (see [Budget.Stretch]). The
// simulator instead supplies a [Process] that returns simulated measurements. Other processes in
// the same container or on the same machine are not taken into account.
//
// The "footprint" is the resident memory of the tables that store the data, which live outside the
// Go heap, plus the memory that the Go runtime needs. Tables report every change in their size. The
// live size of the Go heap is known only after a garbage collection, so buffers and search indexes
// are counted as soon as they are reserved. Garbage is not counted, because the package lowers Go's
// soft memory limit as the tables grow, which forces the collector to free it.
//
// The "headroom" is the part of the budget that stored data may not use. All other consumers of
// memory share the headroom, along with any memory that the data has not used yet. The [Level]
// indicates how much of it remains: [Ample], [Low] (less than half), [Short] (less than a quarter)
// or [Exhausted]. For example, a 256 MiB process has a budget of 237 MiB. With a data limit of 192
// MiB, the headroom is 45 MiB, and the level becomes Short when the footprint exceeds 226 MiB.
//
// Each consumer is responsible for reacting to the level. This package frees nothing but Go
// garbage, and only [Budget.Refresh] waits, so the package cannot delay a Raft heartbeat or the
// application of a committed entry.
//
// A nil *Budget is valid and unlimited. A node embedded in another program has a nil Budget unless
// that program supplies one. Callers do not need to check for nil, because an unlimited Budget
// simply never runs short.
package footprint
