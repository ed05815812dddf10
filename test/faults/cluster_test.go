//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// threeNodes configures the cluster that most tests use: three nodes whose traffic passes through
// proxies that can inject network faults.
var threeNodes = clustertest.Options{Nodes: 3, Network: clustertest.Proxied}

// allLevels lists every read consistency level. Linearizable appears twice so that it is chosen
// more often.
var allLevels = []lincheck.Level{lincheck.Linearizable, lincheck.Linearizable, lincheck.Lease, lincheck.Session, lincheck.Bounded, lincheck.Local}

// Nodes are killed (SIGKILL) or terminated (shut down gracefully), and restarted after the given
// time. The victim is a random node, the Raft leader of a random shard of the keys (AnyLeader), or
// the leader of the Raft group that stores the membership (MetaLeader). Three faults are drawn at
// random from the list.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
func TestCluster_StaysConsistentWhenNodesAreKilled(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Kill(clustertest.AnyLeader, 300*time.Millisecond),
			clustertest.Kill(clustertest.AnyNode, 2*time.Second),
			clustertest.Kill(clustertest.MetaLeader, 300*time.Millisecond),
			clustertest.Terminate(clustertest.AnyNode, 300*time.Millisecond),
		},
		count: 3,
	}.run(t)
}
