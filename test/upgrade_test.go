//go:build unix && long

package test

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/testkit/clustertest"
)

// The clients and the judgement are those of `vega-client check`.
func TestRollingUpgrade_UnderLoadRefusesNothing(t *testing.T) {
	if *older == "" {
		t.Skip("only with -older: see make test-upgrade")
	}
	options := three
	options.Server, options.Sessions = *older, true
	_, r := scenario{
		options: options, workload: history.Workload{Levels: allLevels, Timeout: 20 * time.Second},
		faults: []clustertest.Fault{clustertest.RollingUpgrade(clustertest.Server(t))},
		count:  1,
	}.run(t)
	if r.Failed > 0 || r.Unknown > 0 {
		t.Errorf("%d operations failed and %d are of unknown outcome, though a majority was there at all times", r.Failed, r.Unknown)
	}
}
