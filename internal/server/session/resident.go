package session

import (
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Resident measures the physical memory of the process and breaks it down by use. The node argument
// holds the node's memory statistics, and is the zero value in a router.
//
// Memory lies in two regions: the hash tables, which are allocated outside the Go heap, and the
// heap. Some of the underlying counters overstate their share, because a page becomes resident only
// when it is first written, buffer sizes are estimates, and copies of a key share memory. Each part
// is therefore capped at what remains of its region.
func (p *Process) Resident(node stats.Memory) stats.Resident {
	process := footprint.Measure()
	tables := node.TableBytes
	heap := process.Runtime
	// Anonymous is the resident memory that is not backed by files, if known. Both regions must fit
	// within it.
	if process.Anonymous > 0 {
		tables = min(tables, process.Anonymous)
		heap = min(heap, process.Anonymous-tables)
	}
	r := stats.Resident{Code: process.Code}
	// The tables consist of live data, memory that is allocated but unused (Retained), and the
	// remainder.
	r.Data = min(max(node.UsedBytes-node.IndexBytes, 0), tables)
	r.Retained = min(max(node.AllocatedBytes-node.UsedBytes, 0), tables-r.Data)
	r.Free = tables - r.Data - r.Retained
	// The heap consists of indexes, buffers and the remainder, which is attributed to the Go
	// runtime.
	r.Indexes = min(node.IndexBytes, heap)
	r.Buffers = min(p.Buffers.Used(), heap-r.Indexes)
	r.Runtime = heap - r.Indexes - r.Buffers
	return r
}
