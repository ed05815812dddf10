//go:build linux && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// This test runs each node in its own Linux network namespace, so that the kernel drops the packets
// rather than a proxy.
func TestNamespaces_ClusterStaysConsistentWhenPacketsAreDropped(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	options := threeNodes
	options.Network = clustertest.Namespaces
	scenario{
		options: options, workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Isolate(clustertest.AnyLeader, 2*time.Second),
			clustertest.Mute(clustertest.AnyLeader, 2*time.Second),
			clustertest.Triangle(clustertest.AnyLeader, 2*time.Second),
		},
		count: 2,
	}.run(t)
}
