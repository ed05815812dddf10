//go:build long

package main

import "testing"

// This test checks that the simulator can still find bugs that VegaDB once had. Each name is a
// mutant: a patch in sim/mutants/patches that reintroduces one such bug. trials.search builds the
// simulator with the patch, tries seeds 1 to 200, and returns the first failing run, after
// confirming that the same seed passes without the patch.
func TestSimulator_FindsReintroducedRealBugs(t *testing.T) {
	t.Chdir(root)
	chosen, err := choose([]string{
		"second-cluster", "stuck-clock", "follower-limit", "fatal-shortage",
		"queued-heartbeats", "leader-again", "untold-damage",
	})
	if err != nil {
		t.Fatal(err)
	}
	trials := newTrials(t.TempDir())
	for _, m := range chosen {
		t.Run(m.Name, func(t *testing.T) {
			if failure, err := trials.search(m, 200); failure == nil {
				t.Errorf("none of the 200 seeds found the bug (error: %v)", err)
			}
		})
	}
}
