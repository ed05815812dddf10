// Package runner builds the simulator binary, which runs a cluster from package world, and executes
// it in a separate process for each seed.
//
//	p := runner.Program{Tags: "invariants"}
//	defer p.Remove()
//	err := p.Build(ctx)
//	for run := range p.Runs(ctx, runner.Seeds{First: 1, Count: 100, Workers: 2}, "-nodes", "3") {
//		if run.Failed() { fmt.Print(run.Report) }
//	}
//
// A process that panics or hangs counts as a failed run. Building the binary requires the module's
// source code, as well as the prerequisites of package seeded.
package runner
