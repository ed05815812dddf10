//go:build integration || long

package node

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// When a follower stops, the frames (network messages) in flight to it are lost. The transport must
// report that to Raft. The leader then probes the follower: it sends one append at a time until it
// finds where their logs match, instead of assuming that the entries have arrived and streaming
// more.
//
// The test runs with a simulated clock and network (bubble). It starts three in-process nodes,
// waits until every partition has three replicas, and stops a node that does not lead partition 0.
func TestLostFrames_LeaderProbesAStoppedFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		follower := (slices.Index(c.nodes, c.leader(0)) + 1) % len(c.nodes)
		stopped := c.nodes[follower]
		c.nodes[follower] = nil
		stopped.Close()

		suite.Eventually(t, "the leader of partition 0 probes exactly one follower", func() bool {
			return probedFollowers(c.nodes, partition.GroupID(0)) == 1
		})
	})
}

// probedFollowers returns the number of followers that the leader of a group is probing. It checks
// all running nodes, because the leader may have changed.
func probedFollowers(nodes []*Node, group uint32) (count int) {
	countIfProbed := func(follower raftgroup.Progress) {
		if follower.Probing {
			count++
		}
	}
	for _, n := range nodes {
		if n != nil {
			// Raft state may be read only on the node's Raft goroutine, where DoAndWait runs the
			// function.
			n.loop.DoAndWait(func() { n.loop.Host().Progress(group, countIfProbed) })
		}
	}
	return count
}
