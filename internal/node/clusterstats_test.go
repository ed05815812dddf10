//go:build integration || long

package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run three nodes with a simulated clock and network (bubble.Test). startPeers starts
// the nodes, awaitConverged(3) waits until each partition has a replica on all of them, and
// c.start(i) restarts node i on its old disk. Besides one Raft group for each partition, a cluster
// has a meta group, which stores its membership. Detached returns the reason why a node is out of
// contact with its cluster, or "" if it is not.

// Each node reports its own statistics. Summed over all nodes, they must match the actual state of
// the cluster.
func TestClusterStats_MatchTheStateOfTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		partitions := len(c.nodes[0].set.Present())
		for i := range 30 {
			c.put(fmt.Sprint("k", i), "v")
			c.get(fmt.Sprint("k", i))
		}
		// Computation takes no simulated time, so sleep on each Raft loop to make its busy time
		// nonzero.
		for _, n := range c.nodes {
			n.loop.DoAndWait(func() { time.Sleep(time.Millisecond) })
		}
		suite.Eventually(t, "the statistics of all nodes are consistent", func() bool {
			sum := stats.Cluster{Reads: stats.Reads{ByLevel: map[string]uint64{}}}
			for _, n := range c.nodes {
				s := n.status.Stats().Cluster
				// Each node must see a healthy cluster of three members, with a meta leader and no
				// degraded partition.
				if len(s.Members) != 3 || s.Partitions.WithoutLeader+s.Partitions.Degraded+s.Partitions.WithoutMajority != 0 || !s.Member || s.Detached != "" || s.MetaContact.IsZero() || s.MetaLeader == "" {
					return false
				}
				// Every member must be an active voter with a replica of each partition, and
				// together the members must lead each partition once.
				leads := 0
				for _, m := range s.Members {
					if leads += m.Leads; m.Replicas != partitions || m.State != wire.NodeActive || m.Meta != wire.ReplicaVoter {
						return false
					}
				}
				if leads != partitions || len(s.Peers) != 2 || s.Raft.WorkerIterations == 0 ||
					s.Raft.WorkerBusySeconds == 0 {
					return false
				}
				sum.Raft.Leaders += s.Raft.Leaders
				sum.Raft.Followers += s.Raft.Followers
				sum.Raft.Applied += s.Raft.Applied
				sum.Reads.ByLevel["linearizable"] += s.Reads.ByLevel["linearizable"]
				sum.Snapshots.Installed += s.Snapshots.Installed
				sum.Snapshots.Received += s.Snapshots.Received
				sum.Snapshots.ReceivedBytes += s.Snapshots.ReceivedBytes
				sum.Snapshots.Sent += s.Snapshots.Sent
				sum.Snapshots.SentBytes += s.Snapshots.SentBytes
				sum.Snapshots.Sending += s.Snapshots.Sending
			}
			// Each partition and the meta group must have one leader and two followers, and every
			// snapshot that was sent must have been received and installed.
			snaps := &sum.Snapshots
			return sum.Raft.Leaders == partitions+1 && sum.Raft.Followers == 2*(partitions+1) && sum.Raft.Applied >= 30 &&
				sum.Reads.ByLevel["linearizable"] >= 30 && snaps.Installed >= 2 &&
				snaps.Installed == snaps.Received && snaps.Sent == snaps.Received &&
				snaps.SentBytes == snaps.ReceivedBytes && snaps.SentBytes > 0 && snaps.Sending == 0
		})
	})
}

// A node reports that it is detached if it cannot reach a leader or has been removed from the
// cluster.
func TestClusterStats_IsolatedOrRemovedNodeIsDetached(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		survivor := c.nodes[0]
		removed := c.nodes[2]
		suite.Eventually(t, "the node has reached a leader", func() bool { return survivor.status.Detached() == "" })
		// Isolate the survivor by stopping both of its peers.
		for i := 1; i < 3; i++ {
			c.nodes[i].Close()
		}
		c.nodes[1] = nil
		c.nodes[2] = nil
		time.Sleep(2 * peers.SilentMs * time.Millisecond) // simulated time
		// Sleep until exactly one minute after the last successful probe (the periodic check that
		// the node can reach a leader), because the message includes this duration.
		age, _ := survivor.gossip.SinceLastProbe()
		time.Sleep(time.Minute - age)
		if why := survivor.status.Detached(); !strings.Contains(why, "for 1m0s") {
			t.Errorf(`after a minute of isolation, Detached() = %q, want it to contain "for 1m0s"`, why)
		}
		suite.Eventually(t, "all partitions are reported to have lost their majority", func() bool {
			s := survivor.status.Stats().Cluster
			return s.Partitions.WithoutMajority == len(survivor.set.Present()) &&
				s.Partitions.Degraded == s.Partitions.WithoutMajority
		})

		// Restore the majority, and remove node 2 while it is still down. It must learn of its
		// removal when it restarts.
		c.start(1)
		suite.Eventually(t, "the node is no longer detached", func() bool { return survivor.status.Detached() == "" })
		suite.Eventually(t, "the node is removed", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			_, err := survivor.Admin(ctx,
				[]byte(fmt.Sprintf(`{"op":"remove","node":%q,"force":true}`, removed.nodeID.String())))
			return err == nil
		})
		c.start(2)
		suite.Eventually(t, "the removed node learns of its removal", func() bool {
			return strings.Contains(c.nodes[2].status.Detached(), "removed")
		})
	})
}

// Draining a node moves all its replicas to other nodes. A drained node must know right after a
// restart that it has no replicas. If it behaved like a standalone node, it would serve its empty
// tables as valid data.
func TestClusterStats_NodeWithoutReplicasIsNotStandaloneAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		n := c.nodes[2]
		suite.Eventually(t, "the node is drained", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			_, err := c.nodes[0].Admin(ctx, []byte(fmt.Sprintf(`{"op":"drain","node":%q}`, n.nodeID.String())))
			return err == nil
		})
		suite.Eventually(t, "the node is empty", func() bool {
			for _, p := range n.set.Present() {
				if n.set.Reader.HasReplica(p) || p.Mode() != partition.ModeAbsent {
					return false
				}
			}
			return true
		})
		n.Close()
		// Stop the peers, so that the node has only its own disk to go by.
		for i := range 2 {
			c.nodes[i].Close()
			c.nodes[i] = nil
		}
		c.start(2)
		n = c.nodes[2]
		if !n.dir.HadPeers() {
			t.Error("HadPeers() = false after the restart, want true")
		}
		for _, p := range n.set.Present() {
			if _, err := n.set.Reader.BeginRead(p, wire.Local, 0, nil); err == nil || n.set.Reader.Leads(p) || n.set.Reader.HasReplica(p) {
				t.Fatalf("partition %d: BeginRead() = %v, want an error, no leadership and no replica", p.Number, err)
			}
		}
	})
}
