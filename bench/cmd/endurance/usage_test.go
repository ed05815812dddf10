package main

import (
	"fmt"
	"io"
	"testing"
)

// The leak check compares each resource's median in the last third of a run with its median in the
// second third. Every case starts with a constant usage of 1000, and replaces the last third's
// samples for one resource on one server.
//
// Goroutines may grow by 10%, and are checked only on the servers that are never restarted.
// Snapshots may grow by one cycle of 100 MiB, but not by two.
func TestUsage_FailsForGrowthAndForMissingSamples(t *testing.T) {
	var servers []*server
	for i := range nodes {
		servers = append(servers, &server{kind: "node", number: i + 1})
	}
	spared := servers[sparedNode-1]
	router := &server{kind: "router", number: 1}
	servers = append(servers, router)
	for _, c := range []struct {
		resource string
		server   *server
		last     []float64
		want     string
	}{
		// Each row lists the resource, the server, its samples in the last third, and the expected
		// error. Here the median is 1100, exactly 10% more, so the spike to 9000 is ignored.
		{goroutines, spared, []float64{1100, 9000, 1000}, "<nil>"},
		{goroutines, spared, []float64{1101}, "go_goroutines on node 6: grew beyond the allowed limit"},
		{goroutines, router, []float64{1101}, "go_goroutines on router 1: grew beyond the allowed limit"},
		{goroutines, spared, nil, "go_goroutines on node 6: no samples"},
		// A router has no files.
		{otherFileBytes, router, nil, "<nil>"},
		// Node 1 is not the spared node, so its goroutines are not checked.
		{goroutines, servers[0], []float64{9000}, "<nil>"},
		// Files survive restarts, so they are checked on every node. Their allowance is 64 MiB.
		{otherFileBytes, servers[0], []float64{100 << 20}, "other_file_bytes on node 1: grew beyond the allowed limit"},
		{snapshotBytes, servers[0], []float64{100 << 20}, "<nil>"},
		{snapshotBytes, servers[0], []float64{200 << 20}, "snapshot_bytes on node 1: grew beyond the allowed limit"},
		// A snapshot that is never deleted ages by 20 minutes in each third of a one-hour run.
		{snapshotAge, servers[1], []float64{1000 + 20*60}, "oldest_snapshot_seconds on node 2: grew beyond the allowed limit"},
	} {
		used := usage{}
		for _, r := range resources {
			for _, s := range servers {
				used[series{r.name, s, 1}] = []float64{1000}
				used[series{r.name, s, 2}] = []float64{1000}
			}
		}
		used[series{c.resource, c.server, 2}] = c.last
		if got := fmt.Sprint(used.check(io.Discard, servers)); got != c.want {
			t.Errorf("check with %s = %v on %s returned %q, want %q", c.resource, c.last, c.server, got, c.want)
		}
	}
}
