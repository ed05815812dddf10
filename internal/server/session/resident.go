package session

import (
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Resident measures the physical memory of the process, and divides it into parts. node is zero in a router.
//
// Some counters are too high: a page is resident only after its first write, buffers are estimates, and copies of a key
// share memory. So each part is limited to the rest of the memory that contains it.
func (s *Shared) Resident(node stats.Memory) stats.Resident {
	process := footprint.Measure()
	tables := node.TableBytes
	heap := process.Runtime
	if process.Anonymous > 0 {
		tables = min(tables, process.Anonymous)
		heap = min(heap, process.Anonymous-tables)
	}
	r := stats.Resident{Code: process.Code}
	r.Data = min(max(node.UsedBytes-node.IndexBytes, 0), tables)
	r.Retained = min(max(node.AllocatedBytes-node.UsedBytes, 0), tables-r.Data)
	r.Free = tables - r.Data - r.Retained
	r.Indexes = min(node.IndexBytes, heap)
	r.Buffers = min(s.Buffers.Used(), heap-r.Indexes)
	r.Runtime = heap - r.Indexes - r.Buffers
	return r
}
