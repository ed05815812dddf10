//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A single server loses power four times, 300 ms apart, and restarts 50 ms after each loss. A
// simulated power loss kills the process and discards its unsynced data, except for a random subset
// of the sectors and directory entries. This exposes a missing fsync, which a plain kill would not.
// Faulty selects the server build that tracks unsynced data.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
func TestPowerLoss_NodeStaysConsistentUnderLoad(t *testing.T) {
	t.Parallel()
	scenario{
		options: clustertest.Options{Faulty: true},
		faults: []clustertest.Fault{
			clustertest.PowerCut(clustertest.AnyNode, 50*time.Millisecond),
		},
		count: 4, interval: 300 * time.Millisecond,
	}.run(t)
}
