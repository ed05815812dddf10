package footprint

import (
	"fmt"
	"os"
	"runtime/metrics"
)

// Sample is the memory of the process at one moment, in bytes.
type Sample struct {
	// The resident pages, as Linux counts them; 0 on other systems. The kernel can drop pages of Code.
	Anonymous, Code int64

	Runtime  int64  // all that Go's runtime holds, with garbage and free pages
	Live     int64  // the part of Runtime that the last garbage collection has found in use
	Overhead int64  // the part of Runtime outside the heap: stacks and metadata
	Cycles   uint64 // number of garbage collections so far
}

// Resident returns the physical memory of the process; 0 if it is unknown.
func (s Sample) Resident() int64 { return s.Anonymous + s.Code }

// Measure takes a sample. It does not stop other goroutines.
func Measure() Sample {
	var mapped, resident, fromFiles int64
	statm, _ := os.ReadFile("/proc/self/statm") // after any error, the numbers stay 0
	fmt.Sscan(string(statm), &mapped, &resident, &fromFiles)
	page := int64(os.Getpagesize())

	const total, released, objects, unused, free, live, cycles = 0, 1, 2, 3, 4, 5, 6
	samples := []metrics.Sample{
		total:    {Name: "/memory/classes/total:bytes"},
		released: {Name: "/memory/classes/heap/released:bytes"},
		objects:  {Name: "/memory/classes/heap/objects:bytes"},
		unused:   {Name: "/memory/classes/heap/unused:bytes"},
		free:     {Name: "/memory/classes/heap/free:bytes"},
		live:     {Name: "/gc/heap/live:bytes"},
		cycles:   {Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	bytes := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	held := bytes(total) - bytes(released)
	return Sample{
		Anonymous: (resident - fromFiles) * page,
		Code:      fromFiles * page,
		Runtime:   held,
		Live:      bytes(live),
		Overhead:  held - bytes(objects) - bytes(unused) - bytes(free),
		Cycles:    samples[cycles].Value.Uint64(),
	}
}
