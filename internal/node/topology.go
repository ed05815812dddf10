package node

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// topology caches the last result of Node.Topology, and has the functions that are called after
// each change.
type topology struct {
	number    atomic.Uint64 // increases with every change
	listeners []func()      // set before Load

	mu           sync.Mutex
	latest       *wire.Topology // guarded by mu
	latestNumber uint64         // guarded by mu; the number when latest was made
}

// changed marks the latest topology as outdated and notifies the functions of OnTopology.
func (t *topology) changed() {
	t.number.Add(1)
	for _, f := range t.listeners {
		f()
	}
}

// get returns the topology and its number. It calls makeNew if there was a change.
func (t *topology) get(makeNew func() *wire.Topology) (*wire.Topology, uint64) {
	number := t.number.Load()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.latest == nil || t.latestNumber != number {
		t.latest, t.latestNumber = makeNew(), number
	}
	return t.latest, t.latestNumber
}

// OnTopology sets a function that is called after each change of the topology, on a goroutine of the node.
// f must not block. Call OnTopology before Load.
func (n *Node) OnTopology(f func()) { n.topology.listeners = append(n.topology.listeners, f) }

// Topology returns the topology as this node knows it, and a number that increases with every change,
// including changes of leaders. Do not modify it. On a single node, the addresses are empty, because the
// client already knows the address.
func (n *Node) Topology() (*wire.Topology, uint64) {
	return n.topology.get(func() *wire.Topology {
		view := n.meta.View()
		if n.cluster == nil || view == nil || !n.Clustered() {
			t := singleNodeTopology(n.clusterID, n.nodeID, n.Slots().Load().Len(), view)
			t.Firsts, t.Standby = n.Slots().Load().Firsts(), n.IsStandby()
			return t
		}
		t := n.cluster.makeTopology(view)
		t.ClusterID, t.Firsts = n.clusterID, n.Slots().Load().Firsts()
		t.Standby = n.IsStandby()
		return t
	})
}

// singleNodeTopology is the topology of a single node. view is nil if it can have no peers.
func singleNodeTopology(cluster, node string, partitions int, view *meta.State) *wire.Topology {
	t := &wire.Topology{
		Epoch: 1, ClusterID: cluster,
		Nodes:      []wire.TopologyNode{{ID: node}},
		Partitions: make([]wire.TopologyPartition, partitions),
	}
	if view != nil {
		t.Epoch = view.Epoch
	}
	for p := range t.Partitions {
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

func (c *cluster) makeTopology(view *meta.State) *wire.Topology {
	t := &wire.Topology{Epoch: view.Epoch, Partitions: make([]wire.TopologyPartition, c.set.Slots().Load().Len())}
	at := make(map[ring.NodeID]uint16, len(view.Members))
	for i := range view.Members {
		m := &view.Members[i]
		at[m.ID] = uint16(len(t.Nodes))
		t.Nodes = append(t.Nodes, wire.TopologyNode{
			ID:      m.ID.String(),
			Address: m.Addr,
			Zone:    m.Zone,
			State:   nodeState(m),

			RedisClusterAddress: m.RedisClusterAddr,
		})
	}
	for p := range t.Partitions {
		group := uint32(p + 1)
		part := &t.Partitions[p]
		part.Leader = wire.NoLeader
		if leader, term := c.leaders.Get(group); !leader.IsZero() {
			if i, ok := at[leader]; ok {
				part.Leader, part.Term = i, term
			}
		} else if c.partitions[p].IsStandalone() {
			part.Leader = at[c.self]
		}
		pl := view.Group(uint64(group))
		if pl == nil {
			continue // the split is applied here, but its placement is not in the meta state yet
		}
		for _, r := range pl.Actual {
			if i, ok := at[r.Node]; ok && !slices.Contains(part.Replicas, i) {
				part.Replicas = append(part.Replicas, i)
			}
		}
	}
	return t
}

// nodeState returns a member's state for clients.
func nodeState(m *meta.Member) wire.NodeState {
	switch {
	case !m.Up():
		return wire.StateDown
	case m.State != meta.Active:
		return wire.StateDraining
	}
	return wire.StateActive
}
