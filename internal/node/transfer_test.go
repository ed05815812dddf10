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

func (c *testCluster) transfer(asked *Node, partition int, to *Node) (reply wire.AdminReply) {
	c.t.Helper()
	request := wire.AdminRequest{Op: wire.AdminTransfer, Node: to.nodeID.String(), Partition: &partition}
	suite.Eventually(c.t, "the transfer is possible", func() bool { // not while a leader is elected
		text, err := asked.Admin(c.t.Context(), request.Append(nil))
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

// That it does not stay once may be an election, on a machine that is starved; a partition
// that is handed back is so every time.
func TestTransfer_TransferredPartitionStaysWhereItIsForAWhile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const attempts = 10 // on a busy machine, a leader is sometimes replaced meanwhile
		c := startPeers(t, 3, wal.Always)
		c.settled(3)
		for i, to := range c.nodes {
			stayed := false
			for range attempts {
				if stayed = c.staysAt(1, c.nodes[(i+1)%3], to); stayed {
					break
				}
			}
			if !stayed {
				t.Fatalf("node %d has led partition 1 no longer after each of %d transfers", i, attempts)
			}
			idle := false
			for range attempts {
				if idle = !c.transfer(to, 1, to).Changed; idle {
					break
				}
			}
			if !idle {
				t.Error("a transfer to who leads changed something each time")
			}
		}
	})
}

// staysAt transfers a partition's leadership, and reports whether it stays there beyond the next check for preferred
// leaders.
func (c *testCluster) staysAt(number int, asked, to *Node) bool {
	// A new cluster still moves its leaders. A node that still knows only the former leader would do nothing.
	suite.Eventually(c.t, "the asked node knows the leader", func() bool {
		known, _ := asked.leaders.Get(partition.GroupID(number))
		leader := c.nodes[max(slices.Index(c.ids, known), 0)]
		return !known.IsZero() && leader.set.Reader.Leads(leader.set.Partitions()[number])
	})
	led := to.set.Reader.Leads(to.set.Partitions()[number])
	if reply := c.transfer(asked, number, to); !reply.Changed && !led {
		return false
	}
	for range 40 {
		if !to.set.Reader.Leads(to.set.Partitions()[number]) {
			return false
		}
		time.Sleep(10 * time.Millisecond)
	}
	return true
}

// Nodes that stop at the same time must not wait for each other to take over.
func TestTransfer_NothingIsHandedOverToNodesThatStopAsWell(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.settled(3)
		for _, n := range c.nodes {
			n.loop.Do(func() { n.gossip.SetFlag(peers.Stopping, true) })
		}
		// For a moment, all groups may be between two leaders. That would show nothing.
		suite.Eventually(t, "nodes lead groups, and know that no other node wants to lead", func() bool {
			left := 0
			leads := 0
			for _, n := range c.nodes {
				began := time.Now()
				if n.HandOver(t.Context()); time.Since(began) > 0 { // on the simulated clock
					left++
				}
				n.loop.DoAndWait(func() {
					n.loop.Host().Groups(func(group uint32) {
						if st, ok := n.loop.Host().Status(group); ok && st.Leads {
							leads++
						}
					})
				})
			}
			return left == 0 && leads > 0
		})
	})
}

func TestTransfer_ToANodeWithoutAReplicaIsNotWorthARetryAtAnyNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 4, wal.Never)
		c.settled(3)
		refusals := 0
		for _, to := range c.nodes {
			for _, asked := range c.nodes {
				request := wire.AdminRequest{Op: wire.AdminTransfer, Node: to.nodeID.String(), Partition: new(0)}
				_, err := asked.Admin(t.Context(), request.Append(nil))
				if e, ok := errors.AsType[*wire.Error](err); ok && strings.Contains(e.Text, "no voting replica") {
					refusals++
					if e.Status.Retry() == wire.RetrySafe {
						t.Errorf("the transfer failed with %v: %s; want a status that clients do not retry",
							e.Status, e.Text)
					}
				}
			}
		}
		if refusals < 2 { // the leader's, and one that has crossed the network
			t.Errorf("%d refusals", refusals)
		}
	})
}
