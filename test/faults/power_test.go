//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A power cut takes what was not synced, and random sectors and names of it stay: see package faultfs.

func TestPowerCut_NodeWhosePowerIsCutUnderLoadKeepsItsPromises(t *testing.T) {
	t.Parallel()
	scenario{
		options: clustertest.Options{Faulty: true},
		faults: []clustertest.Fault{
			clustertest.PowerCut(clustertest.AnyNode, 50*time.Millisecond),
		},
		count: 4, calm: 300 * time.Millisecond,
	}.run(t)
}
