//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A simulated power loss discards unsynced data, except for a random subset of its sectors and
// directory entries. See package faultfs.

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
