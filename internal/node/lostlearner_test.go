//go:build integration || long

package node

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Every replica of a Raft group has an ID that is never reused, and a node ignores messages for IDs
// that it has recorded as removed. A new replica starts as a learner, a non-voting member that is
// promoted once it has caught up. In this test, a learner is assigned an ID that its node already
// ignores, so it can never catch up. The cluster must time out the learner and assign a new ID.
//
// A group's placement lists the replicas that it should have (Target) and those that it has
// (Actual). Placements are stored in the meta group. The test runs three in-process nodes with
// simulated time (bubble), and awaitConverged(3) waits until every partition has settled on three
// replicas.
func TestLearner_IsReplacedIfItsNodeHasDroppedItsID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		for _, n := range c.nodes {
			n.loop.DoAndWait(func() { n.mover.Steps.LearnerTimeout = time.Second })
		}
		const group = 1
		// Group 1 is partition 0, because group 0 is the meta group.
		node, _, _ := c.follower(group - 1)
		pl := node.meta.View().Group(group)
		dropped := pl.NextID // the node's next replica ID
		// Make the node believe that it has already removed the replica with that ID.
		node.lost.SetGone(group, dropped)
		// Remove the node from the target placement. The cluster then has too few replicas and adds
		// the node again, as a learner with the ID that the node ignores.
		target := make([]meta.Replica, 0, 2)
		for _, r := range pl.Target {
			if r.Node != node.dir.Node {
				target = append(target, r)
			}
		}
		suite.Eventually(t, "the node is removed from the target placement", func() bool {
			pl := node.meta.View().Group(group)
			r, err := node.meta.Propose(t.Context(), &meta.SetTargets{Groups: []meta.GroupTarget{
				{Group: group, Revision: pl.Revision, ActualIndex: pl.ActualIndex, Replicas: target},
			}})
			if err != nil {
				t.Fatal(err)
			}
			return r.Code == meta.OK
		})
		suite.Eventually(t, "the node has a voter with a newer ID", func() bool {
			pl := node.meta.View().Group(group)
			for _, r := range pl.Actual {
				if r.Node == node.dir.Node && r.ID > dropped && r.Role == meta.Voter {
					return pl.Converged()
				}
			}
			return false
		})
		c.awaitConverged(3)
	})
}
