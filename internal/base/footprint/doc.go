// Package footprint measures the memory of the whole process and keeps it within a budget.
//
//	b := footprint.NewBudget(bytes, footprint.OwnProcess())
//	defer b.Start(heapLimit)()
//	if b.Level() >= footprint.Short { … make the write wait … }
//
// A server takes its budget from the memory limit of its cgroup, or else from the physical memory
// of the machine. The simulator supplies a [Process] with simulated measurements.
//
// The footprint is the resident pages of the tables plus the memory that Go's runtime needs. Tables
// report each change. The size of Go's heap is known only after a garbage collection, so buffers
// and search indexes count from the moment they are reserved. Garbage does not count, because Go's
// soft memory limit makes the collector free it when the tables need the memory.
//
// The headroom is the part of the budget that the data may not use. All other consumers share it,
// along with the memory that the data has not used yet. The [Level] says how much is left. Each
// consumer reacts to the level on its own: this package frees only Go's garbage, and only Refresh
// waits, so it cannot block a heartbeat or a committed entry.
//
// A nil *Budget is unlimited. A node that is embedded in another program has a nil Budget unless
// that program supplies one. Callers do not test for nil: they apply the same rules to every
// Budget, and an unlimited one never runs short.
//
// Other processes in the container or on the machine are not counted.
package footprint
