//go:build long

package runner

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/sim/world"
)

func TestFaults_FromTheFieldAreFoundWhenTheyComeBack(t *testing.T) {
	for _, bug := range []mutant.Bug{
		mutant.SecondCluster, mutant.StuckClock, mutant.FollowerLimit, mutant.FatalShortage,
		mutant.QueuedHeartbeats, mutant.LeaderAgain, mutant.UntoldDamage,
	} {
		t.Run(bug.String(), func(t *testing.T) {
			flags := world.MutantFlags(bug)
			for r := range program.Runs(t.Context(), Seeds{First: 1, Count: 200}, append(flags, "-mutant", bug.String())...) {
				if r.Failed() {
					if sound := program.Run(t.Context(), r.Seed, flags...); sound.Failed() {
						t.Fatalf("it fails without the bug too:\n%s", sound.Report)
					}
					return
				}
			}
			t.Error("no seed finds it")
		})
	}
}
