//go:build integration || long

package meta

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues zones_test.go with tests that are too slow to run by default.

func TestZones_EveryStepOfAGrowingClusterSurvivesTheLossOfAZone(t *testing.T) {
	for seed := range suite.Size(2, 20) {
		s := grow(labeled{t, fmt.Sprintf("seed %d: ", seed)}, seeded(uint64(seed)), 3, 1, 3)
		s.rules.Auto = true
		s.check = s.checkZones
		// Grow to 9 or 12 nodes, which is three or four per zone.
		s.grow(9 + 3*(seed%2))
		for n := range 3 { // one per zone, so that partitions need several steps
			s.must(t, &Drain{nodeID(n)})
		}
		s.runToConvergence()
		// Confirm that automatic splits took place, so that they were checked too.
		if len(s.Placements) < 4 {
			t.Fatalf("the cluster has %d partitions, want at least 4", len(s.Placements))
		}
	}
}
