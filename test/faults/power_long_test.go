//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// The Raft leader of a random shard, or all three nodes together, lose power and with it data that
// was not synced. They restart after the given time. Three such faults are injected, 300 ms apart.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// allLevels mixes reads of all consistency levels.
func TestPowerLoss_ClusterStaysConsistent(t *testing.T) {
	t.Parallel()
	options := threeNodes
	// Use a server build that tracks which data has been synced, so that the rest can be discarded.
	options.Faulty = true
	scenario{
		options: options, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.PowerCut(clustertest.AnyLeader, 300*time.Millisecond),
			clustertest.PowerCutOfAll(100 * time.Millisecond),
		},
		count: 3, interval: 300 * time.Millisecond,
	}.run(t)
}
