package footprint

import (
	"fmt"
	"os"
	"runtime/metrics"
	"sync"
)

// Sample is a measurement of the process's memory at one point in time. Sizes are in bytes.
type Sample struct {
	// Anonymous and Code are the anonymous and file-backed resident memory reported by Linux. They
	// are zero on other systems. The kernel can reclaim the pages counted in Code.
	Anonymous, Code int64

	Runtime  int64  // memory held by the Go runtime, including garbage and free pages
	Live     int64  // part of Runtime found live by the last garbage collection
	Overhead int64  // part of Runtime outside the heap, such as stacks and metadata
	Cycles   uint64 // number of garbage collections so far
}

// Resident returns the process's resident set size, or zero if it is unknown.
func (s Sample) Resident() int64 { return s.Anonymous + s.Code }

// Measure takes a sample of the current process without stopping other goroutines.
func Measure() Sample {
	var mapped, resident, fileBacked int64
	var text [128]byte
	n, _ := statm().ReadAt(text[:], 0) // on error, the counts remain zero
	fmt.Sscan(string(text[:n]), &mapped, &resident, &fileBacked)
	pageSize := int64(os.Getpagesize())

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
		Anonymous: (resident - fileBacked) * pageSize,
		Code:      fileBacked * pageSize,
		Runtime:   held,
		Live:      bytes(live),
		Overhead:  held - bytes(objects) - bytes(unused) - bytes(free),
		Cycles:    samples[cycles].Value.Uint64(),
	}
}

// statm returns the file that holds the process's memory usage, or nil if there is none. It stays open,
// because opening it for each sample would add several system calls to an idle server's work.
var statm = sync.OnceValue(func() *os.File {
	f, _ := os.Open("/proc/self/statm")
	return f
})
