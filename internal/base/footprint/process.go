package footprint

import (
	"runtime"
	"runtime/debug"
)

// Process is the interface through which a Budget measures and controls a process's memory.
type Process interface {
	// Measure returns the current memory use.
	Measure() Sample
	// Collect runs a garbage collection. If release is true, it also returns free pages to the
	// operating system.
	Collect(release bool)
	// LimitHeap sets the Go runtime's soft memory limit, in bytes.
	LimitHeap(bytes int64)
}

// HostProcess is the Process for a node embedded in another program. That program owns the
// runtime's settings, so LimitHeap does nothing.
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

// OwnProcess returns the Process for a binary that controls its own runtime, such as vega-server.
// Only one Budget may use it at a time. It never raises the soft memory limit above the value set
// by GOMEMLIMIT, which it reads by passing a negative limit to debug.SetMemoryLimit.
func OwnProcess() Process { return ownProcess{initialLimit: debug.SetMemoryLimit(-1)} }

type ownProcess struct {
	HostProcess
	initialLimit int64
}

func (p ownProcess) LimitHeap(bytes int64) { debug.SetMemoryLimit(min(bytes, p.initialLimit)) }
