//go:build integration || long

package node

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// During a rolling change of max-value-bytes, one node allows larger writes than the others. The
// others must still replicate these writes, and must be able to restart with them in their logs.
//
// The test runs three in-process nodes that each replicate every partition, with a simulated clock
// and network (bubble). powerOff(i) simulates a power failure on node i, which loses its unsynced
// writes, and start(i) restarts the node. awaitReplicated waits until all running replicas hold the
// given keys and values.
func TestLimits_NodesFollowALeaderThatAllowsLargerWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		c.powerOff(0)
		// Restart node 0 with a 32 MiB record limit. The others keep the 8 KiB of smallOptions.
		c.opts[0].MaxRecordBytes = 32 << 20
		c.start(0)
		c.awaitConverged(3)
		n := c.nodes[0]
		var p *partition.Partition
		suite.Eventually(t, "the restarted node is the stable leader of a partition", func() bool {
			for _, p = range n.set.Present() {
				// Partition p is Raft group p+1, and Target[0] is its preferred leader. Requiring
				// both ensures that the leadership does not move away before the write.
				if n.set.Reader.Leads(p) && n.meta.View().Group(uint64(p.Number) + 1).Target[0].Node == n.dir.Node {
					return true
				}
			}
			return false
		})
		key := "0"
		for c.partitionOf(key) != p.Number {
			key += "0"
		}
		// The value exceeds the segment, record and frame sizes that the other nodes derive from
		// their own settings.
		value := strings.Repeat("x", 24<<20)
		want := map[string]string{key: value}
		c.put(key, value)
		c.awaitReplicated(want)
		// Every node must be able to replay the large entry after a power failure.
		for i := range c.nodes {
			c.powerOff(i)
			c.start(i)
		}
		c.awaitConverged(3)
		c.awaitReplicated(want)
		c.put("small", "value")
		c.awaitReplicated(map[string]string{key: value, "small": "value"})
	})
}
