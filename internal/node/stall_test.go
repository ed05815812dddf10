//go:build integration || long

package node

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A leader whose disk hangs still sends heartbeats, so no follower would start an election. The
// node must give up its leaderships itself, and take them back when the disk recovers.
//
// The test runs three in-process nodes that each replicate every partition, with simulated time
// (bubble). Under wal.Always, a write must be synced before it is acknowledged. c.put and c.get
// retry on whichever node currently leads, and c.hooks intercepts each node's file operations. A
// partition's preferred leader is the node that the cluster has assigned to lead it, and
// leadsItsShare reports whether a node leads all partitions assigned to it.
func TestStalledDisk_NodeGivesUpItsLeadershipsUntilTheDiskRecovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		p := c.partitionOf("k")
		c.put("k", "before")
		var stuck *Node
		suite.Eventually(t, "the preferred leader leads", func() bool {
			stuck = c.leader(p)
			// Partition p is Raft group p+1, and Target[0] is its preferred leader. Only the
			// preferred leader takes the leadership back later.
			return stuck.meta.View().Group(uint64(p) + 1).Target[0].Node == stuck.dir.Node
		})
		hook := c.hooks[slices.Index(c.nodes, stuck)]
		release := make(chan struct{})
		unblock := sync.OnceFunc(func() { close(release) })
		t.Cleanup(unblock) // runs before the nodes are closed
		// Hang every sync of the leader's log.
		hook.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") {
				<-release
			}
			return nil
		})
		c.put("k", "after") // only another node can acknowledge it
		if c.leader(p) == stuck {
			t.Error("the node with the stalled disk is still the leader")
		}
		if got := c.get("k"); got != "after" {
			t.Errorf("while the disk is stalled, get(k) = %q, want %q", got, "after")
		}
		// Let the disk recover. The node must catch up and lead again.
		hook.clear()
		unblock()
		suite.Eventually(t, "the node leads again", func() bool { return leadsItsShare(stuck) })
		if got := c.get("k"); got != "after" {
			t.Errorf("after the disk recovered, get(k) = %q, want %q", got, "after")
		}
	})
}
