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
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests a rolling upgrade. The cluster version is a number that determines how nodes
// execute Raft log entries, and it rises only when all nodes support the new value. A change in a
// command's behavior, called a fix, must apply only to the entries written after that point.
// Otherwise a node that replays its log would compute different data than it did the first time.
//
// The example is command.FixBitOffsets, which changes how a huge bit offset is handled in a
// transaction. bubble.Test runs the cluster on a simulated clock and network.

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
		for _, addr := range cluster.Addrs() {
			c := resptest.Dial(t, addr)
			// With the fix, GETBIT at a huge offset returns 0 inside a transaction, which shows
			// that this node uses the new version.
			suite.Eventually(t, "command.FixBitOffsets applies", func() bool {
				return resptest.Match(c.Do("MULTI"), "+OK") && resptest.Match(c.Do("GETBIT probe 4000000000"), "+QUEUED") &&
					resptest.Match(c.Do("EXEC"), []any{0})
			})
		}
	}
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

func TestUpgrade_FixAppliesOnlyToLaterEntriesOnAllReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, upgrade := startMixedCluster(t)
		// A bit offset beyond max-value-bytes aborts the transaction only from cluster version 4
		// onward.
		write := func(key, want string) {
			expectEach(resptest.Dial(t, cluster.Addrs()[1]),
				"MULTI", "+OK", "SET "+key+" 1", "+QUEUED", "SETBIT "+key+" 4000000000 1", "+QUEUED", "EXEC", want)
		}
		// Before the upgrade, only SETBIT fails, so SET creates the key "old". Afterward, the whole
		// transaction is aborted, so "new" is never created.
		write("old", "out of range")
		upgrade()
		write("new", "-EXECABORT")

		for i := range cluster.Nodes() {
			restartNode(t, cluster, i) // replays entries from both versions
			expectEach(resptest.Dial(t, cluster.Addrs()[i]),
				"VEGA CONSISTENCY LOCAL", "+OK", "EXISTS old", ":1", "EXISTS new", ":0")
		}
	})
}
