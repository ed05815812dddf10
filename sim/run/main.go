//go:build faketime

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

func main() {
	debug.SetGCPercent(400) // a run is short, and needs little memory
	c := world.Config{CPU: cpuTime}
	c.Bind(flag.CommandLine)
	flag.Uint64Var(&c.Seed, "seed", 0, "the seed")
	flag.Parse()
	if c.Scale {
		debug.SetGCPercent(100)
		debug.SetMemoryLimit(14 << 30) // the environment is fixed, so GOMEMLIMIT has no effect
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

// cpuTime returns the processor time that the process has used.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
