package client

import (
	"context"
	"iter"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Topology describes the nodes of a cluster and how the partitions are distributed among them.
type Topology struct {
	Epoch      uint64 // increases with every change to the topology
	ClusterID  string
	Nodes      []TopologyNode
	Partitions []TopologyPartition
	Standby    bool // whether the cluster is a standby, which rejects writes with ErrReadOnly
	Databases  int  // number of databases, which are numbered from 0
}

// A TopologyNode describes one node in a [Topology].
type TopologyNode struct {
	ID      string
	Address string // in the form "host:port"
	Zone    string
	State   string // "active", "joining", "draining" or "down"
}

// A TopologyPartition describes one partition in a [Topology]. Leader and the elements of Replicas
// are indexes into [Topology.Nodes].
type TopologyPartition struct {
	Leader   int // -1 if the leader is unknown
	Replicas []int
	// FirstSlot and LastSlot are the inclusive bounds of the range of hash slots that the partition
	// owns. Slots are numbered from 0 to 16383. If the partition owns no slots, FirstSlot is
	// greater than LastSlot.
	FirstSlot, LastSlot int
}

// partitionOf returns the index of the partition that owns key.
func (t *Topology) partitionOf(key []byte) int {
	slot := int(ring.Slot(key))
	return slices.IndexFunc(t.Partitions, func(p TopologyPartition) bool {
		return p.FirstSlot <= slot && slot <= p.LastSlot
	})
}

// Topology returns the client's current view of the cluster, including any leader changes that it
// has learned from redirects. This normally requires no network request. If the client has no
// topology, for example because the server does not push topologies, Topology fetches one from the
// server.
func (c *Client) Topology(ctx context.Context) (Topology, error) {
	t, err := c.nodes.Topology(ctx)
	if err != nil {
		return Topology{}, err
	}
	return publicTopology(&t), nil
}

// WatchTopology returns an iterator that yields the current topology and then each newer one. A
// slow consumer may skip intermediate topologies, but always receives the latest. The iterator
// stops when ctx is done, the client is closed, or the cluster has been replaced.
//
// The iterator blocks until the first topology is known. If the server does not push topologies, it
// yields nothing.
func (c *Client) WatchTopology(ctx context.Context) iter.Seq[Topology] {
	return func(yield func(Topology) bool) {
		for t := range c.nodes.WatchTopology(ctx) {
			if !yield(publicTopology(&t)) {
				return
			}
		}
	}
}

// publicTopology converts a topology from its wire form to its public form.
func publicTopology(w *nodeclient.Topology) Topology {
	t := Topology{Epoch: w.Epoch, ClusterID: w.ClusterID, Standby: w.Standby,
		Databases:  max(int(w.Databases), database.Low),
		Nodes:      make([]TopologyNode, len(w.Nodes)),
		Partitions: make([]TopologyPartition, len(w.Partitions))}
	for i, n := range w.Nodes {
		t.Nodes[i] = TopologyNode{ID: n.ID, Address: n.Address, Zone: n.Zone, State: n.State.String()}
	}
	for i, p := range w.Partitions {
		leader := int(p.Leader)
		if p.Leader == wire.NoLeader {
			leader = -1
		}
		replicas := make([]int, len(p.Replicas))
		for j, r := range p.Replicas {
			replicas[j] = int(r)
		}
		first, last := w.Slots.Range(i)
		t.Partitions[i] = TopologyPartition{
			Leader:    leader,
			Replicas:  replicas,
			FirstSlot: int(first),
			LastSlot:  int(last),
		}
	}
	return t
}
