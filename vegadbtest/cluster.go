package vegadbtest

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
)

// startTimeout is the time allowed for a cluster to start. Startup usually takes a few hundred
// milliseconds.
const startTimeout = time.Minute

// clusterPartitions is the default number of partitions in a test cluster. It is large enough to
// expose an application to keys in different partitions, and small enough for fast startup.
const clusterPartitions = 4

// StartCluster runs a cluster of n nodes in the current process, listening on free loopback ports,
// and stops it when the test ends. Each partition has a leader and is replicated to up to three
// nodes. These are real nodes, so a test can call Stop, Crash and Restart to check how an
// application handles a node failure:
//
//	cluster := vegadbtest.StartCluster(t, 3)
//	db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs()})
//	…
//	cluster.Crash(0) // the application must not lose an acknowledged write
//	…
//	cluster.Restart(0)
//
// The nodes store their data in a temporary directory and do not sync it to disk (Fsync is
// "never"). The options can modify the configuration, and apply to all nodes.
func StartCluster(t testing.TB, n int, options ...func(*vegadb.Config)) *vegadb.DevCluster {
	t.Helper()
	defaults := func(cfg *vegadb.Config) {
		cfg.InMemory = false
		cfg.Fsync = "never"
		cfg.Partitions = clusterPartitions
	}
	cfg := configuration(t, append([]func(*vegadb.Config){defaults}, options...))
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	c, err := vegadb.StartDevCluster(ctx, n, vegadb.DevConfig{Node: cfg, Dir: t.TempDir()})
	if err != nil {
		t.Fatalf("vegadb: start cluster: %v", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Errorf("vegadb: stop cluster: %v", err)
		}
	})
	return c
}
