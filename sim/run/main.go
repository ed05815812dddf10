//go:build simulated

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/sim/world"
)

// main simulates one cluster, prints the run's statistics (Figures) as JSON, and exits with status
// 1 if a guarantee was violated. The sim command starts this binary once for each seed, after
// building it with the deterministic Go runtime of package seeded, which sets the simulated tag.
func main() {
	// A run is short and uses little memory, so collect garbage less often.
	debug.SetGCPercent(400)
	c := world.Config{CPU: cpuTime}
	c.Bind(flag.CommandLine)
	flag.Uint64Var(&c.Seed, "seed", 0, "seed that determines the run")
	flag.Parse()
	// A scale run holds a hundred nodes in this process by default, so it needs the normal
	// collection rate and a memory limit.
	if c.Scale {
		debug.SetGCPercent(100)
		// The process runs with a fixed environment, so the limit cannot be set through GOMEMLIMIT.
		debug.SetMemoryLimit(14 << 30)
	}
	r := world.Run(c)
	if c.Verbose || r.Failed() {
		fmt.Fprintln(os.Stderr, r)
	}
	_ = json.NewEncoder(os.Stdout).Encode(r.Figures)
	if r.Failed() {
		os.Exit(1)
	}
}

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
