//go:build integration || long

package node

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests leadership transfers, both those that an operator requests and those that precede
// a shutdown. Each partition has a preferred leader, to which the cluster normally moves its
// leadership.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. HandOver is
// the step of a graceful shutdown that moves a node's leaderships away, and the Stopping flag
// announces the shutdown to the node's peers.

// transfer asks node via to transfer the partition's leadership to node to, and retries until the
// request succeeds.
func (c *testCluster) transfer(via *Node, partition int, to *Node) (reply wire.AdminReply) {
	c.t.Helper()
	request := wire.AdminRequest{Op: wire.AdminTransfer, Node: to.nodeID.String(), Partition: &partition}
	// A transfer fails while an election is in progress.
	suite.Eventually(c.t, "the transfer succeeds", func() bool {
		text, err := via.Admin(c.t.Context(), request.Append(nil))
		if err != nil {
			c.t.Log(err)
			return false
		}
		if err := json.Unmarshal(text, &reply); err != nil {
			c.t.Fatal(err)
		}
		return true
	})
	return reply
}

// After a manual transfer, the leadership must not move straight back to the preferred leader. On
// an overloaded machine an election can move it anyway, so the test fails only if that happens on
// every attempt.
func TestTransfer_TransferredPartitionStaysWhereItIsForAWhile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const attempts = 10
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		for i, to := range c.nodes {
			stayed := false
			for range attempts {
				if stayed = c.staysAt(1, c.nodes[(i+1)%3], to); stayed {
					break
				}
			}
			if !stayed {
				t.Fatalf("node %d lost the leadership of partition 1 after each of %d transfers", i, attempts)
			}
			// A transfer to the node that already leads must succeed and report no change.
			unchanged := false
			for range attempts {
				if unchanged = !c.transfer(to, 1, to).Changed; unchanged {
					break
				}
			}
			if !unchanged {
				t.Error("a transfer to the current leader reported Changed on every attempt, want false")
			}
		}
	})
}

// staysAt transfers a partition's leadership to the node to, and reports whether it is still there
// after the next check for preferred leaders.
func (c *testCluster) staysAt(number int, via, to *Node) bool {
	// A new cluster is still moving its leaders. A node that knows only the former leader would not
	// perform the transfer.
	suite.Eventually(c.t, "the requested node knows the leader", func() bool {
		known, _ := via.leaders.Get(partition.GroupID(number))
		// If no leader is known, Index returns -1. Node 0 is then a placeholder that the IsZero
		// check below ignores.
		leader := c.nodes[max(slices.Index(c.ids, known), 0)]
		return !known.IsZero() && leader.set.Reader.Leads(leader.set.Partitions()[number])
	})
	wasLeader := to.set.Reader.Leads(to.set.Partitions()[number])
	if reply := c.transfer(via, number, to); !reply.Changed && !wasLeader {
		return false
	}
	// Watch the leadership for 400 ms.
	for range 40 {
		if !to.set.Reader.Leads(to.set.Partitions()[number]) {
			return false
		}
		time.Sleep(10 * time.Millisecond)
	}
	return true
}

// Nodes that shut down at the same time must not wait for each other to take over their
// leaderships.
func TestTransfer_SkipsNodesThatAreAlsoShuttingDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.awaitConverged(3)
		for _, n := range c.nodes {
			n.loop.Do(func() { n.gossip.SetFlag(peers.Stopping, true) })
		}
		// All groups may briefly be without a leader, in which case HandOver has nothing to do.
		// Require at least one leader.
		suite.Eventually(t, "HandOver returns immediately although nodes lead groups", func() bool {
			waited := 0
			leads := 0
			for _, n := range c.nodes {
				began := time.Now()
				if n.HandOver(t.Context()); time.Since(began) > 0 { // simulated time
					waited++
				}
				n.loop.DoAndWait(func() {
					n.loop.Host().Groups(func(group uint32) {
						if st, ok := n.loop.Host().Status(group); ok && st.Leads {
							leads++
						}
					})
				})
			}
			return waited == 0 && leads > 0
		})
	})
}

func TestTransfer_ToANodeWithoutAReplicaIsNotRetryable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// With four nodes and three replicas, exactly one node has no replica of partition 0. The
		// loops try every target through every node.
		c := startPeers(t, 4, wal.Never)
		c.awaitConverged(3)
		rejections := 0
		for _, to := range c.nodes {
			for _, via := range c.nodes {
				request := wire.AdminRequest{Op: wire.AdminTransfer, Node: to.nodeID.String(), Partition: new(0)}
				_, err := via.Admin(t.Context(), request.Append(nil))
				if e, ok := errors.AsType[*wire.Error](err); ok && strings.Contains(e.Text, "no voting replica") {
					rejections++
					if e.Status.Retry() == wire.RetrySafe {
						t.Errorf("the transfer failed with %v: %s; want a status that clients do not retry",
							e.Status, e.Text)
					}
				}
			}
		}
		// Expect one rejection from the leader itself, and at least one that was forwarded by
		// another node.
		if rejections < 2 {
			t.Errorf("%d transfers were rejected, want at least 2", rejections)
		}
	})
}
