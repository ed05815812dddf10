package footprint

import (
	"runtime"
	"runtime/debug"
)

// Process is what a Budget needs from the process that it watches.
type Process interface {
	// Measure returns the current memory use.
	Measure() Sample
	// Collect frees Go's garbage. If release is true, it also returns free pages to the system.
	Collect(release bool)
	// LimitHeap sets the soft memory limit of Go's runtime, in bytes.
	LimitHeap(bytes int64)
}

// HostProcess is this process as seen by a node that is embedded in another program. The runtime's
// settings belong to that program, so LimitHeap does nothing.
type HostProcess struct{}

// Measure implements Process.
func (HostProcess) Measure() Sample { return Measure() }

// Collect implements Process.
func (HostProcess) Collect(release bool) {
	if release {
		debug.FreeOSMemory()
	} else {
		runtime.GC()
	}
}

// LimitHeap implements Process.
func (HostProcess) LimitHeap(int64) {}

// OwnProcess returns this process for a program that owns it, such as vega-server. Only one Budget
// at a time may use it. A lower limit from GOMEMLIMIT stays in force.
func OwnProcess() Process { return ownProcess{initialLimit: debug.SetMemoryLimit(-1)} }

type ownProcess struct {
	HostProcess
	initialLimit int64
}

func (p ownProcess) LimitHeap(bytes int64) { debug.SetMemoryLimit(min(bytes, p.initialLimit)) }
