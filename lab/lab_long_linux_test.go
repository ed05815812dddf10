//go:build long

package lab_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/runner"
)

// The link printed for a failing seed must show that exact run, so neither observing the run nor
// executing it in the laboratory's runner may change it.
func TestStory_FromFlagsMatchesTheSimulatorRun(t *testing.T) {
	p := runner.Program{Tags: "mutants"}
	defer p.Remove()
	if err := p.Build(t.Context()); err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 3; seed++ {
		// Run the seed in the plain simulator, and then in the laboratory with the same flags. The
		// hash is a fingerprint of the whole run.
		want := fmt.Sprintf("%016x", p.Run(t.Context(), seed, "-safety-ms=1000").Figures.Hash)
		if s := simulator.Run(t, &lab.Order{Flags: fmt.Sprint("-safety-ms=1000 -seed=", seed)}); s.Hash != want || len(s.Steps) == 0 {
			t.Errorf("seed %d: got %d steps and hash %s, want a nonempty story with hash %s",
				seed, len(s.Steps), s.Hash, want)
		}
	}
}
