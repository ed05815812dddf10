//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

func TestPowerCut_ClusterStaysConsistent(t *testing.T) {
	t.Parallel()
	options := three
	options.Faulty = true
	scenario{
		options: options, workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.PowerCut(clustertest.AnyLeader, 300*time.Millisecond),
			clustertest.PowerCutOfAll(100 * time.Millisecond),
		},
		count: 3, interval: 300 * time.Millisecond,
	}.run(t)
}
