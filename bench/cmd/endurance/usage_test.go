package main

import (
	"fmt"
	"io"
	"testing"
)

// The leak check compares each resource's median in the last third of a run with its median in the
// second third. Every case starts with a constant usage of 1000, and replaces the last third's
// samples for one resource on one node.
//
// Goroutines may grow by 10%, and are checked only on the spared node, which is never restarted.
// Snapshots may grow by one cycle of 275 MiB, but not by two.
func TestUsage_FailsForGrowthAndForMissingSamples(t *testing.T) {
	for _, c := range []struct {
		resource string
		node     int
		last     []float64
		want     string
	}{
		// Each row lists the resource, the node, its samples in the last third, and the expected
		// error. Here the median is 1100, exactly 10% more, so the spike to 9000 is ignored.
		{goroutines, sparedNode, []float64{1100, 9000, 1000}, "<nil>"},
		{goroutines, sparedNode, []float64{1101}, "go_goroutines on node 3: grew beyond the allowed limit"},
		{goroutines, sparedNode, nil, "go_goroutines on node 3: no samples"},
		// Node 1 is not the spared node, so its goroutines are not checked.
		{goroutines, 1, []float64{9000}, "<nil>"},
		// Files survive restarts, so they are checked on every node. Their allowance is 64 MiB.
		{otherFileBytes, 1, []float64{100 << 20}, "other_file_bytes on node 1: grew beyond the allowed limit"},
		{snapshotBytes, 1, []float64{275 << 20}, "<nil>"},
		{snapshotBytes, 1, []float64{550 << 20}, "snapshot_bytes on node 1: grew beyond the allowed limit"},
		// A snapshot that is never deleted ages by 20 minutes in each third of a one-hour run.
		{snapshotAge, 2, []float64{1000 + 20*60}, "oldest_snapshot_seconds on node 2: grew beyond the allowed limit"},
	} {
		used := usage{}
		for _, r := range resources {
			for node := 1; node <= nodes; node++ {
				used[series{r.name, node, 1}] = []float64{1000}
				used[series{r.name, node, 2}] = []float64{1000}
			}
		}
		used[series{c.resource, c.node, 2}] = c.last
		if got := fmt.Sprint(used.check(io.Discard)); got != c.want {
			t.Errorf("check with %s = %v on node %d returned %q, want %q", c.resource, c.last, c.node, got, c.want)
		}
	}
}
