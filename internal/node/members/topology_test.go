package members

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests TopologyCache, which describes the cluster's nodes and partition leaders to
// clients, and Controller, which marks unresponsive members as down.
//
// bubble.Test runs a test with a fake clock and a simulated network. startPair returns the two
// members of a cluster: its founder, which leads the Raft group that stores the member list, and a
// node that has joined. listen creates an unrelated node with a new data directory.

// newPartitions returns a set with a single standalone partition.
func newPartitions(t *testing.T) *partition.Set {
	set := partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Standby: new(standby.State),
		Clock: &monoclock.Clock{Wall: time.Now, Start: time.Now()}, Founding: 1, MaxPartitions: 1,
	})
	t.Cleanup(set.CloseTables)
	return set
}

// TestTopologyCache_ShowsMembersAndLeadersAfterEachInvalidation caches the topology of a single
// node, then gives the node a peer and a new leader in term 7. The changes must appear only after
// Invalidate.
func TestTopologyCache_ShowsMembersAndLeadersAfterEachInvalidation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		founder, joiner := startPair(t)
		dir := listen(t, "127.0.0.1:0", ring.NodeID{}).Dir // a directory that has never had peers
		c := &TopologyCache{Meta: founder.Meta, Leaders: founder.Leaders, Partitions: newPartitions(t), Dir: dir}
		notified := 0
		c.OnTopology(func() { notified++ })
		alone, oldNumber := c.Topology()
		if len(alone.Nodes) != 1 || alone.Nodes[0].Address != "" {
			t.Errorf("before the node has had peers: Topology() = %+v, want one node without an address", alone)
		}
		if err := dir.MarkHadPeers(); err != nil {
			t.Fatal(err)
		}
		// Make the joiner the leader of partition 0 in term 7.
		c.Leaders.Set(partition.GroupID(0), 7, joiner.Network.Self())
		if cached, _ := c.Topology(); cached != alone {
			t.Error("Topology() was rebuilt without a call to Invalidate, want the cached value")
		}
		c.Invalidate()
		updated, newNumber := c.Topology()
		p := updated.Partitions[0]
		if newNumber <= oldNumber || notified != 1 || p.Term != 7 ||
			updated.Nodes[p.Leader].Address != joiner.Network.Describe().Addr {
			t.Errorf("after Invalidate: number %d (previously %d), %d notifications, topology %+v; want a "+
				"higher number, 1 notification and the new leader", newNumber, oldNumber, notified, updated)
		}
	})
}

// noUsage is a Usage and a Rooms that never has measurements.
type noUsage struct{}

func (noUsage) Take(*meta.State) map[int]*meta.Usage { return nil }
func (noUsage) Latest() meta.Rooms                   { return nil }
func (noUsage) Wake()                                {}

// A controller that has just become the leader may not have heard from every running member yet, so
// it must wait for newLeaderGrace before it treats silence as a failure.
func TestController_MarksASilentMemberAsDownOnlyAfterItsOwnGracePeriod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, joiner := startPair(t)
		// Silence the second member. The new controller must wait out newLeaderGrace before it
		// marks that member as down.
		joiner.Network.Close()
		c := NewController(m, newPartitions(t), noUsage{}, noUsage{})
		began := time.Now()
		go c.Run(t.Context())
		suite.Eventually(t, "the member is down", func() bool { return !m.Meta.View().Member(joiner.Network.Self()).Up() })
		if time.Since(began) < newLeaderGrace {
			t.Errorf("the member was marked as down after %v, want at least %v", time.Since(began), newLeaderGrace)
		}
	})
}
