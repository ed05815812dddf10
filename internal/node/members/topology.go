package members

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// TopologyCache provides clients with the members of the cluster, and the replicas and leaders of the partitions. It
// is safe for concurrent use.
type TopologyCache struct {
	ClusterID  ring.NodeID
	Meta       *metagroup.Replica // may have no state
	Leaders    *peers.Leaders
	Partitions *partition.Set
	Dir        *datadir.Dir // nil without a disk; then the meta group has no state

	changes   atomic.Uint64
	listeners []func()

	mu     sync.Mutex // serializes the calls of build
	latest atomic.Pointer[numberedTopology]
}

type numberedTopology struct {
	topology *wire.Topology
	number   uint64
}

// OnTopology adds a function that is called after each change of the topology, on a goroutine of the node.
// f must not block. Call OnTopology before the node loads its data.
func (c *TopologyCache) OnTopology(f func()) { c.listeners = append(c.listeners, f) }

// Invalidate marks the cached topology as outdated and calls the functions of OnTopology.
func (c *TopologyCache) Invalidate() {
	c.changes.Add(1)
	for _, f := range c.listeners {
		f()
	}
}

// Topology returns the topology as this node knows it, and a number that increases with every change,
// including changes of leaders. Do not modify it. On a single node, the addresses are empty, because the
// client already knows the address.
func (c *TopologyCache) Topology() (*wire.Topology, uint64) {
	number := c.changes.Load() + 1
	latest := c.latest.Load() // without the lock, because the Redis Cluster port calls this for each request
	if latest == nil || latest.number < number {
		c.mu.Lock()
		defer c.mu.Unlock()
		if latest = c.latest.Load(); latest == nil || latest.number < number {
			latest = &numberedTopology{c.build(), number}
			c.latest.Store(latest)
		}
	}
	return latest.topology, latest.number
}

// KeyspaceEvents returns the cluster's setting keyspace-events; "": each node uses its own. A change of the
// setting counts as a change of the topology.
func (c *TopologyCache) KeyspaceEvents() string {
	if view := c.Meta.View(); view != nil {
		return view.Setting(metagroup.SettingEvents)
	}
	return ""
}

func (c *TopologyCache) build() *wire.Topology {
	view := c.Meta.View()
	slots := c.Partitions.Slots().Load()
	t := &wire.Topology{
		Epoch: 1, ClusterID: c.ClusterID.String(), Standby: c.Partitions.IsStandby(),
		Firsts: slots.Firsts(), Partitions: make([]wire.TopologyPartition, slots.Len()),
	}
	if view != nil {
		t.Epoch = view.Epoch
	}
	if view != nil && c.Dir.HadPeers() {
		c.addMembers(t, view)
		return t
	}
	// A node that has always been alone announces no address. Clients keep the one that they have dialed, which
	// also works behind a port mapping.
	t.Nodes = []wire.TopologyNode{{ID: c.Leaders.Self().String()}}
	for p := range t.Partitions {
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

// addMembers fills in the nodes of a cluster, and the leader and the replicas of each partition.
func (c *TopologyCache) addMembers(t *wire.Topology, view *meta.State) {
	at := make(map[ring.NodeID]uint16, len(view.Members))
	for i, m := range view.Members {
		at[m.ID] = uint16(i)
		t.Nodes = append(t.Nodes, wire.TopologyNode{
			ID:      m.ID.String(),
			Address: m.Addr,
			Zone:    m.Zone,
			State:   nodeState(&m),

			RedisClusterAddress: m.RedisClusterAddr,
		})
	}
	for p := range t.Partitions {
		group := partition.GroupID(p)
		part := &t.Partitions[p]
		part.Leader = wire.NoLeader
		leader, term := c.Leaders.Get(group)
		if i, ok := at[leader]; ok && !leader.IsZero() {
			part.Leader = i
			part.Term = term
		}
		pl := view.Group(uint64(group))
		if pl == nil {
			continue // the split is applied here, but its placement is not in the meta state yet
		}
		for _, r := range pl.Actual {
			if i, ok := at[r.Node]; ok && !slices.Contains(part.Replicas, i) {
				part.Replicas = append(part.Replicas, i)
				if r.Role == meta.Learner {
					part.Learners = append(part.Learners, i)
				}
			}
		}
	}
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
