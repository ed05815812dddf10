package commandline

import (
	"cmp"
	"log/slog"
	"path"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// assumedMemory is the amount of physical memory, in bytes, that is assumed when the operating
// system does not report it. At 1 TiB, it effectively imposes no limit.
const assumedMemory = 1 << 40

// The values of footprint.Ceiling.Source.
const (
	fromMachine     = "the machine's memory minus a reserve for the system"
	fromCgroupMax   = "the cgroup's memory limit (memory.max)"
	fromCgroupHigh  = "the cgroup's throttling limit (memory.high)"
	fromCommitLimit = "the commit limit under strict overcommit (vm.overcommit_memory=2)"
)

// ProcessMemory returns the memory from which the process derives its default limits.
func ProcessMemory(readFile func(string) ([]byte, error)) config.Memory {
	return config.MemoryBelow(readCeiling(readFile))
}

// readCeiling returns the lowest of the limits that the system sets for this process's memory.
func readCeiling(files systemFiles) footprint.Ceiling {
	// System containers such as LXC report the container's size in /proc/meminfo, so that file
	// takes precedence over the system call.
	meminfo := files.text("/proc/meminfo")
	physical := footprint.PhysicalMemory()
	machine := cmp.Or(numberAfter(meminfo, "MemTotal:"), physical, assumedMemory)
	c := footprint.Ceiling{Bytes: machine - systemReserve(machine), Source: fromMachine, Hard: machine}
	var hard, high int64 // zero means no limit
	for dir, layout := range files.cgroups() {
		hard = lowestLimit(hard, files.hardLimit(dir, layout))
		if layout.high != "" {
			high = lowestLimit(high, limitAfter(files.text(path.Join(dir, layout.high)), ""))
		}
	}
	c.Hard = lowestLimit(machine, hard)
	c.Dedicated = hard > 0
	// If meminfo merely repeats a container's limit, the system lives outside that limit.
	if isContainerSize := hard == machine && machine < physical; isContainerSize {
		c.Bytes = machine
		c.Source = fromCgroupMax
	}
	lower := func(limit int64, source string) {
		if limit > 0 && limit < c.Bytes {
			c.Bytes = limit
			c.Source = source
		}
	}
	lower(hard, fromCgroupMax)
	lower(high, fromCgroupHigh)
	lower(commitCeiling(files, meminfo), fromCommitLimit)
	return c
}

// lowestLimit returns the lower of two limits, where zero means no limit.
func lowestLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// systemReserve returns the part of a machine's memory that is left to the kernel, the page cache
// and other programs: a quarter of up to about 1 GiB, 384 MiB of 4 GiB, and 2.25 GiB of 64 GiB. It
// does not depend on what is currently free, so equal machines hold equal amounts of data.
func systemReserve(total int64) int64 { return min(total/4, 256<<20+total/32) }

// commitCeiling returns the resident size at which the process would come too close to the commit
// limit, or 0 if the kernel does not enforce that limit.
//
// The kernel charges every writable private mapping, including pages that are never touched. The
// ceiling therefore excludes the untouched part of our own mappings, in addition to the mappings of
// other processes. The system's reserve allows for both to grow between two readings.
func commitCeiling(files systemFiles, meminfo string) int64 {
	const strict = 2
	const step = 4 << 20 // smaller changes do not justify resizing the budget
	limit := numberAfter(meminfo, "CommitLimit:")
	if limit == 0 || numberAfter(files.text("/proc/sys/vm/overcommit_memory"), "") != strict {
		return 0
	}
	status := files.text("/proc/self/status")
	committed := max(numberAfter(meminfo, "Committed_AS:"), numberAfter(status, "VmData:"))
	unavailable := committed - numberAfter(status, "RssAnon:")
	return max((limit-systemReserve(limit)-unavailable)/step, 1) * step
}

// NewBudget returns a memory budget that follows the system's limits, and logs when they
// change. It is meant for a server or router that runs in its own process, as opposed to being
// embedded in another program.
//
// The kernel counts socket buffers against a cgroup's limits, so if the process has such a limit,
// the budget counts them too.
func NewBudget(readFile func(string) ([]byte, error), logger *slog.Logger) *footprint.Budget {
	budget := footprint.NewBudget(assumedMemory, footprint.OwnProcess())
	var logged footprint.Ceiling
	budget.TrackCeiling(func() footprint.Ceiling { return readCeiling(readFile) }, func(c footprint.Ceiling) {
		// The commit ceiling changes whenever any process maps memory, so log only large changes.
		isNoise := c.Source == fromCommitLimit && logged.Source == fromCommitLimit &&
			max(c.Bytes-logged.Bytes, logged.Bytes-c.Bytes) < logged.Bytes/4
		if !isNoise {
			logged = c
			LogBudget(logger, budget)
		}
	})
	logged, _ = budget.Ceiling()
	sockets := cgroupSockets(readFile)
	budget.TrackSockets(func() int64 {
		if c, _ := budget.Ceiling(); c.Dedicated || c.Source == fromCgroupHigh {
			return sockets()
		}
		return 0 // the cgroup may be shared with other processes
	})
	return budget
}

// LogBudget logs the size of the budget and the limit from which it is derived. Programs call it
// once they have started, so that a failed start prints nothing but its error.
func LogBudget(logger *slog.Logger, budget *footprint.Budget) {
	c, _ := budget.Ceiling()
	size, _ := budget.Report()
	logger.Info("the memory budget follows the system's lowest limit",
		"source", c.Source, "ceiling", c.Bytes, "memory_budget", size)
}
