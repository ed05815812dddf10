//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// These tests run clients against a single node while it is killed, shut down or paused, and then
// check the recorded history for consistency (see scenario).

func TestNode_StaysConsistentWhenKilledUnderLoad(t *testing.T) {
	t.Parallel()
	scenario{
		faults: []clustertest.Fault{
			clustertest.Kill(clustertest.AnyNode, 50*time.Millisecond),
			clustertest.Terminate(clustertest.AnyNode, 50*time.Millisecond),
		},
		count: 4,
	}.run(t)
}

func TestNode_StaysConsistentWhenPausedUnderLoad(t *testing.T) {
	t.Parallel()
	scenario{
		workload: history.Workload{Levels: []history.Level{history.Linearizable, history.Session, history.Bounded, history.Local, history.Lease}},
		faults: []clustertest.Fault{
			clustertest.Pause(clustertest.AnyNode, 300*time.Millisecond),
			clustertest.Stutter(clustertest.AnyNode, 500*time.Millisecond, 20*time.Millisecond),
		},
		count: 3, interval: 200 * time.Millisecond,
	}.run(t)
}
