//go:build integration

package engine_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestRuns_ConcurrentPipelinesMatchTheLogForMoreSeeds(t *testing.T) {
	first := suite.Seed(t) + 1
	for seed := first; seed < first+suite.Size[uint64](3, 100); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testConcurrentPipelines(t, seed, 40) })
	}
}
