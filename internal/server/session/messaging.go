package session

import (
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Messaging delivers what clients receive without asking: Pub/Sub messages (publish.go), keyspace
// notifications and CLIENT TRACKING invalidations.
//
// It observes changes to keys and to the leadership of partitions, and forwards them to the hub,
// which notifies this process's clients, and to the engine, which wakes the commands that are
// blocked on a key. Only the reaper calls CheckLeaders. The other methods are safe for concurrent
// use.
type Messaging struct {
	process     *Process
	connections *Connections

	Hub          *pubsub.Hub
	Bus          *bus.Bus
	DiscoveryHub *pubsub.Hub // carries only Sentinel events
	roles        []role      // this node's role in each partition at the last CheckLeaders
	roleSlots    *ring.Table // the slot table at that time
}

func (ms *Messaging) init(p *Process, connections *Connections) {
	ms.process = p
	ms.connections = connections
	ms.Hub = ms.newHub()
	ms.DiscoveryHub = ms.newHub()
	ms.Bus = ms.newBus()
	if p.HasProxy() {
		ms.Hub.Bus = ms.Bus
	}
}

// newHub creates a Pub/Sub hub that is connected to the server's node and cluster, if it has them.
func (ms *Messaging) newHub() *pubsub.Hub {
	o := pubsub.Options{Buffers: ms.process.Buffers, Disconnect: ms.disconnect}
	if ms.process.HasNode() {
		o.Node = hubNode{ms.process.Local.State, ms.process.Local.Partitions}
	}
	if ms.process.Cluster != nil {
		o.Cluster = ms.process.Cluster
	}
	return pubsub.NewHub(o)
}

// hubNode implements pubsub.Node, through which the hub queries the local node, for example to find
// the partition that holds a key.
type hubNode struct {
	nodeapi.State
	nodeapi.Partitions
}

// PartitionCount and PartitionOf use the current slot table, which changes when a partition is
// split.
func (n hubNode) PartitionCount() int        { return n.Slots().Load().Len() }
func (n hubNode) PartitionOf(key []byte) int { return n.Slots().Load().Of(key) }

// A role is the part that this node plays in a partition. A node with a higher role learns about
// changes sooner.
type role uint8

const (
	noRole role = iota // the node has no replica, or does not know a leader
	follower
	leader
)

// CheckLeaders is called periodically to notify the engine of leadership changes. If this node has
// stopped leading or following a partition since the previous call, it also notifies the clients
// that use client-side caching, because the node may now learn about changes to that partition late
// or never.
func (ms *Messaging) CheckLeaders() {
	if !ms.process.HasNode() {
		return
	}
	ms.process.Engine.LeadersChanged()
	slots := ms.process.Slots.Load()
	lost := ms.roleSlots != nil && ms.roleSlots != slots // after a split, another node may lead the new partition
	roles := make([]role, slots.Len())
	for p := range roles {
		switch {
		case ms.process.Local.Partitions.Leads(p):
			roles[p] = leader
		case ms.process.Local.Partitions.IsFollower(p):
			roles[p] = follower
		case ms.process.Local.Partitions.HasReplica(p):
			// The replica may have found a leader, served reads and lost the leader again since the
			// previous call, which a comparison of the roles would not reveal.
			lost = lost || ms.Hub.TracksLocalKeys()
		}
		lost = lost || (p < len(ms.roles) && roles[p] < ms.roles[p])
	}
	ms.roles = roles
	ms.roleSlots = slots
	if lost {
		ms.Hub.PartitionLost()
	}
}

// KeyChanged implements store.Observer. The store calls it when a key changes.
func (ms *Messaging) KeyChanged(c *store.Change) {
	ms.process.Engine.KeyChanged(c)
	ms.Hub.KeyChanged(c)
}

// Swapped implements store.Observer. The store calls it for SWAPDB, after which any cached key may
// be stale.
func (ms *Messaging) Swapped() {
	ms.process.Engine.Swapped()
	ms.Hub.AllChanged()
}

// SkippedChanges implements store.Observer.
func (ms *Messaging) SkippedChanges(partition int) { ms.Hub.ReplicaReplaced(partition) }

// Cleared implements store.Observer. The store calls it when keys are removed in bulk, as by
// FLUSHALL.
func (ms *Messaging) Cleared() {
	ms.process.Engine.Cleared()
	ms.Hub.AllChanged()
}
