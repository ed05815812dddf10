//go:build integration || long

package embedded

import (
	"context"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests a rolling upgrade. The cluster version is a number that determines how nodes
// execute Raft log entries, and it rises only when all nodes support the new value.
// bubble.Test runs the cluster on a simulated clock and network.

// startMixedCluster starts three nodes, of which node1 claims to support only the oldest cluster
// version. upgrade restarts node1 without this restriction, and waits until all nodes use the
// newest version.
func startMixedCluster(t *testing.T) (cluster *vegadb.DevCluster, upgrade func()) {
	var upgraded atomic.Bool
	cluster = vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) {
		c.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
			if filepath.Base(o.Dir) == "node1" && !upgraded.Load() {
				o.Cluster.NewestVersion = clusterversion.Oldest
			}
		}}
	})
	return cluster, func() {
		upgraded.Store(true)
		restartNode(t, cluster, 0)
		suite.Eventually(t, "the cluster version has been raised", func() bool {
			return versionOf(t, cluster) == int(clusterversion.Newest)
		})
	}
}

// versionOf returns the cluster version that the upgraded nodes report.
func versionOf(t *testing.T, cluster *vegadb.DevCluster) int {
	db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()[1:]})
	return clusterStatus(t, db).PeerProtocol
}

// restartNode restarts node i and waits for the cluster to settle.
func restartNode(t *testing.T, cluster *vegadb.DevCluster, i int) {
	t.Helper()
	if err := cluster.Stop(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Restart(i); err != nil {
		t.Fatal(err)
	}
	// The deadline turns a cluster that never settles into a failure that names the cause.
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if err := cluster.WaitSettled(ctx); err != nil {
		t.Fatal(err)
	}
}

// expectEach takes alternating commands and substrings of their expected replies, and checks each
// pair.
func expectEach(c *resptest.Client, commandsAndReplies ...string) {
	c.T.Helper()
	for pair := range slices.Chunk(commandsAndReplies, 2) {
		c.Want(resptest.Contains(pair[1]), pair[0])
	}
}

func TestUpgrade_RaisesTheVersionAndReplaysEntriesOfBothVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, upgrade := startMixedCluster(t)
		if got := versionOf(t, cluster); got != int(clusterversion.Oldest) {
			t.Fatalf("before the upgrade, the cluster version is %d, want %d", got, clusterversion.Oldest)
		}
		// A transaction across partitions logs its steps as calls, which carry their version.
		const writes = "EVAL \"for i = 1, 8 do redis.call('RPUSH', 'from', i) redis.call('RPOPLPUSH', 'from', i) end return 1\" 0"
		resptest.Dial(t, cluster.Addrs()[1]).Want(1, writes)
		upgrade()
		resptest.Dial(t, cluster.Addrs()[1]).Want(1, writes)

		for i := range cluster.Nodes() {
			restartNode(t, cluster, i) // replays entries from both versions
			c := resptest.Dial(t, cluster.Addrs()[i])
			expectEach(c, "VEGA CONSISTENCY LOCAL", "+OK", "EXISTS from", ":0", "LLEN 1", ":2", "LLEN 8", ":2")
		}
	})
}
