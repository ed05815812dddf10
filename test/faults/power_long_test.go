//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// A leader, or all nodes together, lose power and with it the data that was not synced. No
// acknowledged write may be lost. See scenario for how the history is checked.
func TestPowerLoss_ClusterStaysConsistent(t *testing.T) {
	t.Parallel()
	options := threeNodes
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
