package vegadbtest

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
)

// startWithin is the time limit for starting a cluster. It usually takes a few tenths of a second.
const startWithin = time.Minute

// clusterPartitions are enough to show a program that its keys are in different partitions. More
// need more time to start.
const clusterPartitions = 4

// StartCluster runs a cluster of n nodes in this process on free loopback ports, and stops it when
// the test ends. Every partition has a replica on up to three nodes, and a leader. The nodes are
// real: with Stop, Crash and Restart a test finds out how a program behaves when a node fails.
//
//	cluster := vegadbtest.StartCluster(t, 3)
//	db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs()})
//	…
//	cluster.Crash(0) // the program must not lose an acknowledged write
//	…
//	cluster.Restart(0)
//
// The data is in a temporary directory, and the nodes do not wait for the disk (fsync never).
// options may change the configuration of all nodes.
func StartCluster(t testing.TB, n int, options ...func(*vegadb.Config)) *vegadb.DevCluster {
	t.Helper()
	defaults := func(cfg *vegadb.Config) {
		cfg.InMemory = false
		cfg.Fsync = "never"
		cfg.Partitions = clusterPartitions
	}
	cfg := configuration(t, append([]func(*vegadb.Config){defaults}, options...))
	ctx, cancel := context.WithTimeout(t.Context(), startWithin)
	defer cancel()
	c, err := vegadb.StartDevCluster(ctx, n, vegadb.DevConfig{Node: cfg, Dir: t.TempDir()})
	if err != nil {
		t.Fatalf("vegadb: %v", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Errorf("vegadb: stop: %v", err)
		}
	})
	return c
}
