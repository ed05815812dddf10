//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// three is the cluster of most tests.
var three = clustertest.Options{Nodes: 3, Network: clustertest.Proxied}

// allLevels are the reads that a cluster offers.
var allLevels = []history.Level{history.Linearizable, history.Linearizable, history.Lease, history.Session, history.Bounded, history.Local}

func TestCluster_WhoseNodesAreKilledKeepsItsPromises(t *testing.T) {
	t.Parallel()
	scenario{
		options: three, workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Kill(clustertest.AnyLeader, 300*time.Millisecond),
			clustertest.Kill(clustertest.AnyNode, 2*time.Second),
			clustertest.Kill(clustertest.MetaLeader, 300*time.Millisecond),
			clustertest.Terminate(clustertest.AnyNode, 300*time.Millisecond),
		},
		count: 3,
	}.run(t)
}
