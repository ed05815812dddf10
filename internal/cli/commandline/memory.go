package commandline

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// assumedMemory is the size of a machine whose system does not report one.
const assumedMemory = 1 << 40

// ProcessMemory returns the memory that this process may use: the limit of its cgroup, or else the
// physical memory of the machine.
func ProcessMemory(readFile func(string) ([]byte, error)) config.Memory {
	machine := machineMemory(readFile)
	if limit := CgroupMemory(readFile); limit > 0 {
		return config.Memory{Bytes: min(limit, machine), Dedicated: true}
	}
	return config.Memory{Bytes: machine}
}

// machineMemory returns the physical memory in bytes. On Linux it prefers /proc/meminfo to a system
// call, because system containers such as LXC show their own size there.
func machineMemory(readFile func(string) ([]byte, error)) int64 {
	text, _ := readFile("/proc/meminfo")
	_, rest, _ := strings.Cut(string(text), "MemTotal:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err == nil && kib > 0 {
		return kib << 10
	}
	if bytes := footprint.PhysicalMemory(); bytes > 0 {
		return bytes
	}
	return assumedMemory
}

// NewBudget returns the memory budget of a program that owns its process.
func NewBudget(m config.Memory, readFile func(string) ([]byte, error)) *footprint.Budget {
	budget := footprint.NewBudget(m.Bytes, footprint.OwnProcess())
	if m.Dedicated { // otherwise the cgroup may be shared with other processes
		budget.TrackSockets(cgroupSockets(readFile))
	}
	return budget
}
