//go:build linux && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This test runs each node in its own Linux network namespace, so that the kernel drops the packets
// rather than a proxy.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// The cluster has three nodes, and allLevels mixes reads of all consistency levels.
func TestNamespaces_ClusterStaysConsistentWhenPacketsAreDropped(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	options := threeNodes
	options.Network = clustertest.Namespaces
	scenario{
		options: options, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			// Each fault affects the Raft leader of a random shard for two seconds. Isolate
			// disconnects it from both peers, Mute drops only its outgoing packets, and Triangle
			// disconnects it from one peer while both still reach the third node.
			clustertest.Isolate(clustertest.AnyLeader, 2*time.Second),
			clustertest.Mute(clustertest.AnyLeader, 2*time.Second),
			clustertest.Triangle(clustertest.AnyLeader, 2*time.Second),
		},
		// Inject two faults drawn at random from the list, or keep injecting them for the time
		// given by -lasting.
		count: 2,
	}.run(t)
}
