//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Whole frames between nodes are duplicated or reordered, which TCP itself never does. Leadership
// changes at the same time, so some of the frames arrive from an earlier term.
func TestShuffle_ClusterToleratesDuplicatedAndReorderedFrames(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Sessions = true
	c, r := scenario{
		options: options,
		workload: history.Workload{Levels: allLevels, Timeout: 20 * time.Second,
			Mix: history.Mix{Get: 3, Put: 2, CompareAndPut: 2, Increment: 3}},
		faults: []clustertest.Fault{
			clustertest.Transfer(), clustertest.Isolate(clustertest.AnyLeader, 1500*time.Millisecond),
			clustertest.Kill(clustertest.AnyLeader, 100*time.Millisecond),
		},
		concurrent: []clustertest.Fault{clustertest.Shuffled()},
		count:      4, interval: 200 * time.Millisecond,
	}.run(t)
	// Turn shuffling off, and obtain the number of frames that it affected.
	frames := c.ShuffleFrames(false)
	t.Logf("%d frames were duplicated or delayed", frames)
	if frames < 20 {
		t.Errorf("only %d frames were duplicated or delayed, want at least 20 for a meaningful test", frames)
	}
	if r.Failed > 0 {
		t.Errorf("%d operations failed, want 0", r.Failed)
	}
}
