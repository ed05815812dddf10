package members

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// TopologyCache builds and caches the topology that is sent to clients: the members of the cluster,
// and the replicas and leader of each partition. It is safe for concurrent use.
type TopologyCache struct {
	ClusterID  ring.NodeID
	Meta       *metagroup.Replica // its View may be nil
	Leaders    *peers.Leaders
	Partitions *partition.Set
	Dir        *datadir.Dir // nil on an in-memory node, which has no meta state
	Databases  *database.Limit
	IsSick     func(ring.NodeID) bool // nil on a node without a peer address
	// Answers reports whether a peer has recently shown that it is running. It is set together with
	// IsSick.
	Answers func(ring.NodeID) bool

	changes   atomic.Uint64
	listeners []func()

	mu     sync.Mutex // serializes calls to build
	latest atomic.Pointer[numberedTopology]
}

// numberedTopology is a cached topology with the number that Topology returns for it. It is stale
// once Invalidate has been called again.
type numberedTopology struct {
	topology *wire.Topology
	number   uint64
}

// OnTopology registers f to be called after every topology change. f runs on one of the node's
// goroutines and must not block. OnTopology must be called before the node loads its data.
func (c *TopologyCache) OnTopology(f func()) { c.listeners = append(c.listeners, f) }

// Invalidate marks the cached topology as stale and calls the functions registered with OnTopology.
func (c *TopologyCache) Invalidate() {
	c.changes.Add(1)
	for _, f := range c.listeners {
		f()
	}
}

// Topology returns this node's view of the topology, along with a number that increases on every
// change, including leader changes. The caller must not modify the result. On a single node the
// addresses are empty, because the client already knows where to connect.
func (c *TopologyCache) Topology() (*wire.Topology, uint64) {
	// Read the counter before building, so that a concurrent Invalidate leaves the result stale.
	// Numbers start at 1.
	number := c.changes.Load() + 1
	// The fast path does not lock, because the Redis Cluster port calls this method for every
	// request.
	latest := c.latest.Load()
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

// CheckAbsentMembers invalidates the topology if a member that is marked as down has begun or ceased
// to show that it is running, which does not change the meta state. It must be called
// periodically.
func (c *TopologyCache) CheckAbsentMembers() {
	view := c.Meta.View()
	if view == nil {
		return
	}
	for _, m := range view.Members {
		if m.Up() {
			continue
		}
		t, _ := c.Topology()
		isStale := func(n wire.TopologyNode) bool { return n.ID == m.ID.String() && n.Runs != c.runs(&m) }
		if slices.ContainsFunc(t.Nodes, isStale) {
			c.Invalidate()
		}
	}
}

// runs returns the value for wire.TopologyNode.Runs.
func (c *TopologyCache) runs(m *meta.Member) bool {
	if m.Up() || c.Answers == nil {
		return false
	}
	return m.ID == c.Leaders.Self() || c.Answers(m.ID)
}

// KeyspaceEvents returns the cluster-wide keyspace-events setting. If it is empty, each node uses
// its local setting. A change to the setting counts as a topology change.
func (c *TopologyCache) KeyspaceEvents() string {
	if view := c.Meta.View(); view != nil {
		return view.Setting(metagroup.SettingEvents)
	}
	return ""
}

// build computes the topology from the meta state and the known leaders.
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
	if count := c.Databases.Count(); count > database.Low {
		t.Databases = uint32(count)
	}
	if view != nil && c.Dir.HadPeers() {
		c.addMembers(t, view)
		return t
	}
	// A node that has never had peers does not advertise an address. Clients continue to use the
	// address that they dialed, which also works behind a port mapping.
	t.Nodes = []wire.TopologyNode{{ID: c.Leaders.Self().String()}}
	for p := range t.Partitions {
		// Replicas holds indexes into t.Nodes, so 0 is this node.
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

// addMembers fills in the cluster's nodes, and the leader and replicas of each partition.
func (c *TopologyCache) addMembers(t *wire.Topology, view *meta.State) {
	nodeIndex := make(map[ring.NodeID]uint16, len(view.Members))
	for _, m := range view.Members {
		// Clients and routers have no use for a replaced node.
		if m.Absent() && m.ID != c.Leaders.Self() {
			continue
		}
		nodeIndex[m.ID] = uint16(len(t.Nodes))
		t.Nodes = append(t.Nodes, wire.TopologyNode{
			ID:      m.ID.String(),
			Address: m.Addr,
			Zone:    m.Zone,
			State:   nodeState(&m),
			Sick:    c.IsSick != nil && c.IsSick(m.ID),
			Runs:    c.runs(&m),

			RedisClusterAddress: m.RedisClusterAddr,
			Excluded:            m.Excluded,
		})
	}
	for p := range t.Partitions {
		group := partition.GroupID(p)
		part := &t.Partitions[p]
		part.Leader = wire.NoLeader
		leader, term := c.Leaders.Get(group)
		if i, ok := nodeIndex[leader]; ok && !leader.IsZero() {
			part.Leader = i
			part.Term = term
		}
		placement := view.Group(uint64(group))
		if placement == nil {
			// This node has applied a split whose placement is not in the meta state yet.
			continue
		}
		for _, r := range placement.Actual {
			if i, ok := nodeIndex[r.Node]; ok && !slices.Contains(part.Replicas, i) {
				part.Replicas = append(part.Replicas, i)
				if r.Role == meta.Learner {
					part.Learners = append(part.Learners, i)
				}
			}
		}
	}
}

// nodeState converts a member's state to the form that is reported to clients.
func nodeState(m *meta.Member) wire.NodeState {
	switch {
	case !m.Up():
		return wire.StateDown
	case m.State != meta.Active:
		return wire.StateDraining
	}
	return wire.StateActive
}
