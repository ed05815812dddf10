package commandline

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// assumedMemory is the amount of physical memory, in bytes, that is assumed when the operating
// system does not report it. At 1 TiB, it effectively imposes no limit.
const assumedMemory = 1 << 40

// ProcessMemory returns the amount of memory available to this process. This is the machine's
// physical memory or, if it is lower, the cgroup's memory limit. Dedicated is set in the result if
// the cgroup has a limit.
func ProcessMemory(readFile func(string) ([]byte, error)) config.Memory {
	machine := machineMemory(readFile)
	if limit := CgroupMemory(readFile); limit > 0 {
		return config.Memory{Bytes: min(limit, machine), Dedicated: true}
	}
	return config.Memory{Bytes: machine}
}

// machineMemory returns the size of physical memory in bytes. On Linux it prefers /proc/meminfo to
// a system call, because system containers such as LXC report the container's size in that file.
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

// NewBudget returns a memory budget, which tracks the process's memory use against the m.Bytes that
// are available to it. It is meant for a server or router that runs in its own process, as opposed
// to being embedded in another program.
//
// The kernel counts socket buffers against a cgroup's limit, so if the process has its own limit,
// the budget counts them too.
func NewBudget(m config.Memory, readFile func(string) ([]byte, error)) *footprint.Budget {
	budget := footprint.NewBudget(m.Bytes, footprint.OwnProcess())
	if m.Dedicated { // otherwise the cgroup may be shared with other processes
		budget.TrackSockets(cgroupSockets(readFile))
	}
	return budget
}
