// Package runner builds the program of package world and runs it, in one process for each seed.
//
//	p := runner.Program{Tags: "invariants"}
//	defer p.Remove()
//	err := p.Build(ctx)
//	for run := range p.Runs(ctx, runner.Seeds{First: 1, Count: 100, Workers: 2}, "-nodes", "3") {
//		if run.Failed() { fmt.Print(run.Report) }
//	}
//
// A process that panics or hangs counts as a failed run. Build needs the module's source, and what
// package seeded needs.
package runner
