//go:build integration || long

package node

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run on simulated time, so time.Sleep only lets the cluster run for that long.

// settle waits for a cluster of three to converge. It returns the number of the node that leads the
// key k, and another node.
func (c *testCluster) settle() (leader int, other *Node) {
	c.awaitConverged(3)
	time.Sleep(5 * time.Second) // transfers can fail while the groups are brand new
	leader = slices.Index(c.nodes, c.leader(c.partitionOf("k")))
	return leader, c.nodes[(leader+1)%3]
}

// slowDisk makes every operation of the given kind on node i's log take 100 ms.
func (c *testCluster) slowDisk(i int, kind vfs.Kind) {
	c.hooks[i].set(func(op vfs.Op) error {
		if op.Kind == kind && strings.HasSuffix(op.Name, ".wal") {
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	})
	c.t.Cleanup(c.hooks[i].clear)
}

// stop shuts node i down gracefully. It keeps its address for the next startup.
func (c *testCluster) stop(i int) {
	n := c.nodes[i]
	c.opts[i].Cluster.PeerAddr = n.network.PeerAddr()
	n.HandOver(c.t.Context())
	c.nodes[i] = nil
	closeNode(c.t, n)
}

// writeFor keeps writing to the key k, and returns how long the last write took.
func (c *testCluster) writeFor(d time.Duration) (last time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		began := time.Now()
		c.put("k", "v")
		last = time.Since(began)
	}
	return last
}

func leadsNothing(n *Node) bool {
	for group := range uint32(len(n.set.Present()) + 1) {
		if n.leaders.IsSelf(group) {
			return false
		}
	}
	return true
}

func administer(t *testing.T, n *Node, r wire.AdminRequest) (reply wire.AdminReply) {
	t.Helper()
	text, err := n.Admin(t.Context(), r.Append(nil))
	if err == nil {
		err = json.Unmarshal(text, &reply)
	}
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	return reply
}

func TestFitness_NodeWithASlowDiskLeadsNothingUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	// Under wal.EverySec, the sync would wait for a mutex that the slow write holds, which stops
	// simulated time.
	for policy, kind := range map[wal.SyncPolicy]vfs.Kind{wal.Always: vfs.OpSync, wal.Never: vfs.OpWrite} {
		bubble.Run(t, fmt.Sprint(policy), func(t *testing.T) {
			c := startPeers(t, 3, policy)
			i, other := c.settle()
			sick := c.nodes[i]
			c.slowDisk(i, kind)
			if took := c.writeFor(10 * time.Second); took > 20*time.Millisecond || !leadsNothing(sick) {
				t.Fatalf("after 10 s, a write takes %v, and the verdict is %+v", took, sick.own.Verdict())
			}
			time.Sleep(fitness.Probations.First + 5*time.Second) // only probes reach the disk now
			h := status.Evaluate(other.status.ClusterStatus(t.Context()))
			if h.Verdict != status.Healthy || h.Passes() || !strings.Contains(h.Line(), "disk is slow (100 ms") {
				t.Errorf("the status is %q, want it to be healthy, but to report the disk", h.Line())
			}
			if got := sick.status.Stats().Fitness; got == nil || got.Held["disk"] != 1 {
				t.Errorf("the metrics are %+v, want a hold because of the disk", got)
			}
			healthtest.Incident(t, health.NodeSlow, "its disk is slow", c.findings((i+1)%3), c.hooks[i].clear)
			suite.Eventually(t, "the idle node notices the repair", func() bool { return leadsItsShare(sick) })
		})
	}
}

func TestFitness_NobodyIsHeldIfWritesDoNotWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.EverySec)
		i, _ := c.settle()
		c.slowDisk(i, vfs.OpSync)
		c.writeFor(12 * time.Second)
		if v := c.nodes[i].own.Verdict(); v.Cause != fitness.None {
			t.Errorf("the verdict is %+v, want none", v)
		}
	})
}

func TestFitness_CrashesCountButGracefulRestartsDoNot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		i, other := c.settle()
		for _, stop := range []func(int){c.stop, c.stop, c.powerOff} {
			stop(i)
			time.Sleep(3 * time.Second)
			c.start(i)
			began := time.Now()
			suite.Eventually(t, "the node leads again", func() bool { return leadsItsShare(c.nodes[i]) })
			if took := time.Since(began); took < 2*time.Second || took > 8*time.Second {
				t.Fatalf("the node led again after %v, want it to wait only until clients have redialed", took)
			}
		}
		c.powerOff(i)
		time.Sleep(3 * time.Second)
		c.start(i)
		for range 100 {
			if time.Sleep(100 * time.Millisecond); !leadsNothing(c.nodes[i]) {
				t.Fatalf("the node leads after its second crash; its verdict is %+v", c.nodes[i].own.Verdict())
			}
		}
		lift := wire.AdminRequest{Op: wire.AdminAvoid, Node: c.ids[i].String(), Clear: true}
		healthtest.Incident(t, health.NodeCrashes, "keeps crashing", c.findings((i+1)%3), func() {
			if !administer(t, other, lift).Changed || c.nodes[i].own.Verdict().Held {
				t.Error("the operator could not lift the hold")
			}
		})
	})
}

func TestAvoid_SurvivesRestartsAndYieldsIfNobodyElseCanLead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		i, other := c.settle()
		administer(t, other, wire.AdminRequest{Op: wire.AdminAvoid, Node: c.ids[i].String()})
		for j := range c.nodes {
			c.stop(j)
		}
		for j := range c.nodes {
			c.start(j)
		}
		c.writeFor(5 * time.Second)
		if c.awaitConverged(3); !leadsNothing(c.nodes[i]) {
			t.Fatal("the avoided node leads after a restart of all nodes")
		}
		for _, id := range c.ids {
			administer(t, c.nodes[i], wire.AdminRequest{Op: wire.AdminAvoid, Node: id.String()})
		}
		c.put("k", "all are avoided")
		// A leader that stops hands over even to an avoided node, so no election is needed.
		leader, _ := c.settle()
		if c.nodes[leader].HandOver(t.Context()); !leadsNothing(c.nodes[leader]) {
			t.Error("a node that is shutting down still leads")
		}
	})
}

func TestPause_StopsTransfersForBalanceButNotAwayFromAHeldNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		i, other := c.settle()
		avoid := wire.AdminRequest{Op: wire.AdminAvoid, Node: c.ids[i].String()}
		administer(t, other, wire.AdminRequest{Op: wire.AdminPause})
		administer(t, other, avoid)
		suite.Eventually(t, "the node hands over", func() bool { return leadsNothing(c.nodes[i]) })
		avoid.Clear = true
		administer(t, other, avoid)
		if time.Sleep(10 * time.Second); !leadsNothing(c.nodes[i]) {
			t.Fatal("leadership has moved back during the pause")
		}
		administer(t, other, wire.AdminRequest{Op: wire.AdminResume})
		suite.Eventually(t, "the node leads again", func() bool { return leadsItsShare(c.nodes[i]) })
	})
}
