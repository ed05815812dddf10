package main

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/sim/runner"
	"github.com/prakashpandey/vegadb/sim/world"
)

const help = `Run simulated clusters and print a summary of the results.

  go run ./sim -seed 7 -v                      run one seed and show the nodes' logs
  go run ./sim -seeds 1000 -from 1 -workers 2  run a thousand seeds on two cores
  go run ./sim -time 5m -json                  run new seeds for five minutes and print JSON
  go run ./sim -seeds 100 -nodes 3 -faults power,links -features none
  go run ./sim -seeds 100 -faults power,stalls -mutant early-ack    enable a known bug

The report for a failed seed ends with the command that reproduces it.
The exit code is 0 if all checks passed, 1 if a check failed, and 2 if the simulator could not run.

`

type options struct {
	seeds     runner.Seeds
	program   runner.Program
	json      bool
	keepGoing bool
	flags     []string // passed on to every run
}

// parse parses the command line. Flags that configure the simulated cluster are collected in
// o.flags, so that they can be passed to the process for each seed.
func parse(args []string) (o options, err error) {
	var c world.Config
	// runFlags is never parsed. It only identifies the flags that belong to world.Config.
	runFlags := flag.NewFlagSet("", flag.ExitOnError)
	fs := flag.NewFlagSet("sim", flag.ExitOnError)
	c.Bind(runFlags)
	c.Bind(fs)
	o.bind(fs)
	fs.Uint64Var(&c.Seed, "seed", 0, "run only this seed")
	fs.Usage = func() { fmt.Fprint(fs.Output(), help); fs.PrintDefaults() }
	_ = fs.Parse(args) // exits on error
	switch {
	case fs.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q; run with -h to list the flags", fs.Arg(0))
	case c.Seed != 0:
		o.seeds.First = c.Seed
		o.seeds.Count = 1
	case o.seeds.Count <= 0 && o.seeds.Time <= 0:
		return o, errors.New("specify -seed, -seeds or -time; run with -h for examples")
	case o.seeds.First == 0:
		// Start at a multiple of 1000 derived from the clock, so that separate invocations are
		// unlikely to repeat seeds.
		o.seeds.First = uint64(time.Now().UnixNano()) % 1_000_000_000 * 1000
	}
	// The switches that enable known bugs are compiled in only with the mutants build tag.
	if c.Mutant != "" && !strings.Contains(o.program.Tags, "mutants") {
		o.program.Tags = strings.Trim(o.program.Tags+",mutants", ",")
	}
	fs.Visit(func(f *flag.Flag) {
		if runFlags.Lookup(f.Name) != nil {
			o.flags = append(o.flags, "-"+f.Name+"="+f.Value.String())
		}
	})
	return o, c.Check()
}

func (o *options) bind(fs *flag.FlagSet) {
	fs.Uint64Var(&o.seeds.First, "from", 0, "first seed to run (0 chooses a new one based on the current time)")
	fs.IntVar(&o.seeds.Count, "seeds", 0, "number of seeds to run")
	fs.DurationVar(&o.seeds.Time, "time", 0, "keep starting new seeds for this long")
	fs.IntVar(&o.seeds.Workers, "workers", 1, "number of seeds to run concurrently")
	fs.StringVar(&o.program.Tags, "tags", "", "comma-separated build tags for the simulator (invariants, mutants)")
	fs.StringVar(&o.program.Path, "program", "",
		"save the simulator binary to this `file`; run it directly or in a debugger with SEED=7 FILE -seed 7")
	fs.BoolVar(&o.json, "json", false, "print the summary as JSON")
	fs.BoolVar(&o.keepGoing, "keep-going", false, "continue after a seed has failed")
}
