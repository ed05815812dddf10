//go:build integration

package engine_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestRuns_ConcurrentPipelinesMatchTheLogForMoreSeeds(t *testing.T) {
	first := suite.Seed(t) + 1
	count := suite.Size[uint64](3, 100)
	if suite.HasRaceDetector() && !suite.Long {
		count = 1
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testConcurrentPipelines(t, seed, 40) })
	}
}
