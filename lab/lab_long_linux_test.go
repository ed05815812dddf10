//go:build long

package lab_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/runner"
)

// When a simulator test fails, it prints a link that replays the run in the laboratory, a web page
// that shows the run as a captioned diagram (a story). The laboratory uses a different binary and
// records every event, and neither difference may change the run. This test therefore runs the same
// seeds in both binaries, and compares the results.
func TestStory_FromFlagsMatchesTheSimulatorRun(t *testing.T) {
	// p is the plain simulator. It is built with the same "mutants" tag as the laboratory's binary,
	// which the package variable simulator runs.
	p := runner.Program{Tags: "mutants"}
	defer p.Remove()
	if err := p.Build(t.Context()); err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 3; seed++ {
		// The hash is a fingerprint of the whole run, so equal hashes mean identical runs.
		// -safety-ms limits fault injection to one simulated second.
		want := fmt.Sprintf("%016x", p.Run(t.Context(), seed, "-safety-ms=1000").Figures.Hash)
		if s := simulator.Run(t, &lab.Order{Flags: fmt.Sprint("-safety-ms=1000 -seed=", seed)}); s.Hash != want || len(s.Steps) == 0 {
			t.Errorf("seed %d: got %d steps and hash %s, want a nonempty story with hash %s",
				seed, len(s.Steps), s.Hash, want)
		}
	}
}
