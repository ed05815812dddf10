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

const help = `Run simulated clusters, and sum up what they did.

  go run ./sim -seed 7 -v                      one, with the logs of its nodes
  go run ./sim -seeds 1000 -from 1 -workers 2  a thousand, on two cores
  go run ./sim -time 5m -json                  fresh ones for five minutes; the sums as JSON
  go run ./sim -seeds 100 -nodes 3 -faults power,links -features none
  go run ./sim -seeds 100 -faults power,stalls -mutant early-ack    with a known bug

The report of a failed seed ends with the command that repeats it.
Exit codes: 0 all promises were kept, 1 one was broken, 2 it could not run.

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
	ofRuns := flag.NewFlagSet("", flag.ExitOnError)
	fs := flag.NewFlagSet("sim", flag.ExitOnError)
	c.Bind(ofRuns)
	c.Bind(fs)
	o.bind(fs)
	fs.Uint64Var(&c.Seed, "seed", 0, "run this seed alone")
	fs.Usage = func() { fmt.Fprint(fs.Output(), help); fs.PrintDefaults() }
	_ = fs.Parse(args) // exits on error
	switch {
	case fs.NArg() > 0:
		return o, fmt.Errorf("%q is no flag: -h lists them", fs.Arg(0))
	case c.Seed != 0:
		o.seeds.First = c.Seed
		o.seeds.Count = 1
	case o.seeds.Count <= 0 && o.seeds.Time <= 0:
		return o, errors.New("give -seed, -seeds or -time: -h has examples")
	case o.seeds.First == 0:
		o.seeds.First = uint64(time.Now().UnixNano()) % 1_000_000_000 * 1000
	}
	if c.Mutant != "" && !strings.Contains(o.program.Tags, "mutants") {
		o.program.Tags = strings.Trim(o.program.Tags+",mutants", ",")
	}
	fs.Visit(func(f *flag.Flag) {
		if ofRuns.Lookup(f.Name) != nil {
			o.flags = append(o.flags, "-"+f.Name+"="+f.Value.String())
		}
	})
	return o, c.Check()
}

func (o *options) bind(fs *flag.FlagSet) {
	fs.Uint64Var(&o.seeds.First, "from", 0, "the first of several seeds; 0: a fresh one")
	fs.IntVar(&o.seeds.Count, "seeds", 0, "how many seeds to run")
	fs.DurationVar(&o.seeds.Time, "time", 0, "run seeds for this long")
	fs.IntVar(&o.seeds.Workers, "workers", 1, "runs at the same time")
	fs.StringVar(&o.program.Tags, "tags", "", "build tags of the simulator, with commas: invariants, mutants")
	fs.StringVar(&o.program.Path, "program", "",
		"keep the simulator in this `file`; SEED=7 FILE -seed 7 runs it, also in a debugger")
	fs.BoolVar(&o.json, "json", false, "print the sums as JSON")
	fs.BoolVar(&o.keepGoing, "keep-going", false, "continue after a seed has failed")
}
