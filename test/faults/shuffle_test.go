//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Whole frames (protocol messages) between three nodes are duplicated or reordered, which TCP
// itself never does. At the same time, leadership is transferred and leaders are isolated or
// killed, so some of the frames arrive from an earlier Raft term.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// It injects four faults from the list, 200 ms apart, while Shuffled stays in effect throughout.
// Mix gives the relative frequency of each operation, and allLevels mixes reads of all consistency
// levels.
func TestShuffle_ClusterToleratesDuplicatedAndReorderedFrames(t *testing.T) {
	t.Parallel()
	options := threeNodes
	// Sessions let the clients retry writes safely, so no operation should fail.
	options.Sessions = true
	c, r := scenario{
		options: options,
		workload: lincheck.Workload{Levels: allLevels, Timeout: 20 * time.Second,
			Mix: lincheck.Mix{Get: 3, Put: 2, CompareAndPut: 2, Increment: 3}},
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
