//go:build long

package main

import "testing"

// Each of these mutants reintroduces a bug that VegaDB once had. The simulator must find each one
// within 200 seeds.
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
