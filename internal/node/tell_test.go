package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestNotification_LeaderLearnsThatFramesWereLost: what it has sent to a node that is gone, it must not
// take for received.
func TestNotification_LeaderLearnsThatFramesWereLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.settled(3)
		n := c.leader(0)
		for i, other := range c.nodes {
			if other != n {
				c.nodes[i] = nil
				other.Close()
				break
			}
		}
		suite.Eventually(t, "the leader finds out what the node that is gone has", func() bool {
			probing := 0
			for _, n := range c.nodes { // whoever leads by now
				if n == nil {
					continue
				}
				n.loop.DoAndWait(func() {
					n.loop.Host().Progress(partition.GroupID(0), func(p raftgroup.Progress) {
						if p.Probing {
							probing++
						}
					})
				})
			}
			return probing == 1
		})
	})
}
