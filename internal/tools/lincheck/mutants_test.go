package lincheck

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the checker itself, using a simulated store into which named bugs can be injected
// (see simulation_test.go). Check must accept every history of the correct store, and reject every
// history in which a bug is visible.

// simSeeds is the number of seeds per case: 20 normally, and 60 in the long suite.
var simSeeds = suite.Size(20, 60)

func TestCheck_HistoriesOfACorrectStoreAreLegal(t *testing.T) {
	for name, set := range map[string]func(*simulation){
		"with versions":    func(*simulation) {},
		"without versions": func(s *simulation) { s.noVersions = true },
		"with weak reads":  func(s *simulation) { s.levels = []Level{Session, Bounded, Local, Linearizable} },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(simSeeds) {
				s := newSimulation(seed, "")
				set(s)
				if r := Check(s.run(), Options{}); r.Verdict != Legal {
					t.Fatalf("seed %d: Check() = %s, want a legal history", seed, r)
				}
			}
		})
	}
}

// catch runs the simulation with the given bug over many seeds, calling configure before each run.
// Every history in which the bug is visible must be reported as illegal, and the bug must be
// visible for at least three quarters of the seeds.
func catch(t *testing.T, bug string, configure func(*simulation)) {
	visibleSeeds := 0
	for seed := range uint64(simSeeds) {
		s := newSimulation(seed, bug)
		configure(s)
		h := s.run()
		if s.exposed == 0 {
			continue
		}
		visibleSeeds++
		// Only the verdict matters, so a negative MinimizeTime skips shrinking the counterexample.
		if r := Check(h, Options{MinimizeTime: -1}); r.Verdict != Illegal {
			t.Errorf("seed %d: the bug was visible %d times, but the verdict is %s, want illegal",
				seed, s.exposed, r.Verdict)
		}
	}
	if visibleSeeds < simSeeds*3/4 {
		t.Errorf("the bug was visible for only %d of %d seeds, want at least three quarters", visibleSeeds, simSeeds)
	}
}
