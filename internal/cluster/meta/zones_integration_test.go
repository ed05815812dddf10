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
		// Grow to 6 or 9 nodes, which is two or three per zone.
		s.grow(6 + 3*(seed%2))
		for n := range 3 { // one per zone, so that partitions need several steps
			s.must(t, &Drain{nodeID(n)})
		}
		s.runToConvergence()
		// Confirm that automatic splits took place, so that they were checked too.
		if len(s.Placements) < 8 {
			t.Fatalf("the cluster has %d partitions, want at least 8", len(s.Placements))
		}
	}
}
