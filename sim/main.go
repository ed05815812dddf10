package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/prakashpandey/vegadb/sim/world"
)

// progressEvery is the number of seeds between progress messages. That many seeds take a few
// minutes on two cores.
const progressEvery = 500

func main() {
	failed, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if failed {
		os.Exit(1)
	}
}

// run builds the simulator binary and runs it once for each seed that the command line selects. A
// seed determines every random choice in one simulated cluster. The failed result reports whether a
// cluster violated a guarantee (exit code 1), while an error means that the simulator itself could
// not run (exit code 2).
func run(args []string) (failed bool, err error) {
	o, err := parse(args)
	if err != nil {
		return false, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	defer o.program.Remove()
	if err := o.program.Build(ctx); err != nil {
		return false, err
	}
	return runSeeds(ctx, o)
}

// runSeeds runs the selected seeds and reports whether any failed. It prints each run's report to
// standard error and the summary to standard output.
func runSeeds(ctx context.Context, o options) (failed bool, err error) {
	fmt.Fprintf(os.Stderr, "starting at seed %d\n", o.seeds.First)
	var total world.Figures
	start := time.Now()
	cpu := time.Duration(0)
	for r := range o.program.Runs(ctx, o.seeds, o.flags...) {
		total.Add(&r.Figures)
		cpu += r.CPU
		fmt.Fprint(os.Stderr, r.Report)
		if r.Failed() && !o.keepGoing {
			break
		}
		if total.Seeds%progressEvery == 0 {
			fmt.Fprintf(os.Stderr, "%d seeds after %v, %d failed\n",
				total.Seeds, time.Since(start).Round(time.Second), total.Failed)
		}
	}
	if o.json {
		return total.Failed > 0, json.NewEncoder(os.Stdout).Encode(total)
	}
	_, err = fmt.Printf("%v%-11s %v; %.3f s of CPU time per seed\n",
		&total, "took", time.Since(start).Round(time.Millisecond), cpu.Seconds()/float64(max(total.Seeds, 1)))
	return total.Failed > 0, err
}
