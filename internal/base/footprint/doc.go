// Package footprint measures the memory of the whole process, and keeps it within the limit of its container.
//
//	b := footprint.NewBudget(containerBytes)
//	defer b.Start(heapLimit)()
//	if b.Level() >= footprint.Short { … make the write wait … }
//
// The footprint is the resident pages of the tables, and the memory that Go's runtime needs. Tables report each
// change. Go's heap is known only after a garbage collection, so buffers and search indexes count from the moment
// of their reservation. Garbage does not count: Go's soft limit makes it give way to the tables.
//
// The headroom is the part of the budget that the data may not use. All other consumers share it, and the part
// that the data has not used yet. The [Level] says how much is left. Each consumer reacts by itself: the package frees
// only Go's garbage, and only Refresh waits. So it cannot block a heartbeat or a committed entry.
//
// A nil *Budget, or one without a container, always has room. The simulator and embedded nodes use nil.
//
// Other processes in the container are not counted.
package footprint
