package main

import (
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/prakashpandey/vegadb/sim/mutants"
)

// docsSeeds is the default value of -seeds when -update-docs is set.
const docsSeeds = 50

type options struct {
	seeds               int
	verbose, updateDocs bool
}

func main() {
	var o options
	flag.IntVar(&o.seeds, "seeds", 0, "also search for each mutant in this many simulated clusters "+
		"(rebuilds the simulator for each mutant)")
	flag.BoolVar(&o.verbose, "v", false, "print each patch and the output of its test")
	flag.BoolVar(&o.updateDocs, "update-docs", false, "search with the simulator and record the results in "+page)
	flag.Parse()
	if o.updateDocs && o.seeds == 0 {
		o.seeds = docsSeeds
	}
	missed, err := run(o, flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if missed > 0 {
		os.Exit(1)
	}
}

// run checks the named mutants, or all mutants if names is empty. A mutant is a known bug in the
// form of a patch, together with the name of a test. It is caught if that test passes without the
// patch and fails with it. run returns the number that were not caught.
func run(o options, names []string) (missed int, err error) {
	chosen, err := choose(names)
	if err != nil {
		return 0, err
	}
	dir, err := os.MkdirTemp("", "vegadb-mutants-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	t := newTrials(dir)
	for _, m := range chosen {
		if err := try(o, t, m); err != nil {
			fmt.Printf("%-25s NOT CAUGHT: %v\n", m.Name, err)
			missed++
		}
	}
	fmt.Printf("%d of %d mutants caught\n", len(chosen)-missed, len(chosen))
	return missed, nil
}

// choose loads the named mutants from the module in the current directory, or all of them if names
// is empty.
func choose(names []string) (chosen []*mutants.Mutant, err error) {
	all, err := mutants.Load(".")
	if err != nil || len(names) == 0 {
		return all, err
	}
	for _, name := range names {
		at := slices.IndexFunc(all, func(m *mutants.Mutant) bool { return m.Name == name })
		if at < 0 {
			return nil, fmt.Errorf("unknown mutant: %s/%s.patch does not exist", mutants.Dir, name)
		}
		chosen = append(chosen, all[at])
	}
	return chosen, nil
}

// try runs a mutant's test, and returns an error if the test does not catch the bug. If the options
// request it, try also runs the simulator with the patch on seeds 1 to o.seeds, and prints the
// first seed that fails. It is not an error if no seed finds the bug.
func try(o options, t *trials, m *mutants.Mutant) error {
	if o.verbose {
		fmt.Println(m.Text)
	}
	output, err := t.test(m)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, output)
	}
	if o.verbose {
		fmt.Println(output)
	}
	fmt.Printf("%-25s caught by %s\n", m.Name, m.Test)
	if o.seeds == 0 || m.Simulator == nil {
		return nil
	}
	failure, err := t.search(m, o.seeds)
	if err != nil {
		return err
	}
	seed := fmt.Sprint("none of ", o.seeds)
	why := ""
	if failure != nil {
		seed = fmt.Sprint(failure.Seed)
		why = failure.Why()
	}
	fmt.Printf("%-25s first failing seed: %s\t%s\n", "", seed, why)
	if o.updateDocs {
		return writeDocs(m.Name, seed)
	}
	return nil
}
