package client

import (
	"context"
	"iter"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Topology describes the nodes of a cluster and which of them leads which partition.
type Topology struct {
	Epoch      uint64 // increases with every change
	ClusterID  string
	Nodes      []TopologyNode
	Partitions []TopologyPartition
	Standby    bool // the cluster refuses writes: see ErrReadOnly
}

// TopologyNode is one node.
type TopologyNode struct {
	ID      string
	Address string // host:port
	Zone    string
	State   string // "active", "joining", "draining" or "down"
}

// TopologyPartition describes the replicas of a partition. The numbers are indexes into Topology.Nodes.
type TopologyPartition struct {
	Leader   int // -1: unknown
	Replicas []int
	// FirstSlot and LastSlot are the ends of its range of slots, 0 to 16383. A partition without
	// slots has FirstSlot > LastSlot.
	FirstSlot, LastSlot int
}

// partitionOf returns the partition of a key.
func (t *Topology) partitionOf(key []byte) int {
	slot := int(ring.Slot(key))
	return slices.IndexFunc(t.Partitions, func(p TopologyPartition) bool {
		return p.FirstSlot <= slot && slot <= p.LastSlot
	})
}

// Topology returns the topology that the client knows, with the leaders that it has learned since. If the
// server does not send topologies by itself, Topology requests one.
func (c *Client) Topology(ctx context.Context) (Topology, error) {
	if t, _, ok := c.view(); ok {
		return t, nil
	}
	cl := c.begin(wire.OpTopology, "")
	defer c.release(cl)
	if err := c.do(ctx, cl); err != nil {
		return Topology{}, err
	}
	var w wire.Topology
	if err := w.Decode(cl.dst); err != nil {
		return Topology{}, c.malformed(cl, err)
	}
	slots, err := ring.FromFirsts(len(w.Partitions), w.Firsts)
	if err != nil {
		return Topology{}, c.malformed(cl, err)
	}
	if cl.via.pushes {
		c.receiveTopology(cl.dst, cl.via) // the server will not push a topology that it has sent as a reply
	}
	return publicTopology(&w, slots), nil
}

// WatchTopology yields the current topology and then each newer one. It ends when ctx ends, the client is
// closed, or the loop stops. A slow loop may miss versions, but never the newest one. It waits until the
// first topology is known; with a server that sends none, it waits until ctx ends.
func (c *Client) WatchTopology(ctx context.Context) iter.Seq[Topology] {
	return func(yield func(Topology) bool) {
		seen := uint64(0)
		for {
			changed := c.changes()
			if t, number, ok := c.view(); ok && number != seen {
				if seen = number; !yield(t) {
					return
				}
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			case <-c.ctx.Done():
				return
			}
		}
	}
}

// view returns the current topology and its change number. ok is false if there is none yet.
func (c *Client) view() (t Topology, number uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topology == nil {
		return t, 0, false
	}
	t = publicTopology(c.topology, c.slots)
	r := c.routes.Load()
	if r == nil {
		if t.Nodes[0].Address == "" { // a single server may not know its address
			t.Nodes[0].Address = c.seeds[c.preferred.Load()].address
		}
		return t, c.changeCount, true
	}
	for p := range t.Partitions {
		leader := r.parts[p].Leader()
		t.Partitions[p].Leader = -1
		if leader != nil {
			t.Partitions[p].Leader = slices.Index(r.nodes, leader)
		}
	}
	return t, c.changeCount, true
}

func publicTopology(w *wire.Topology, slots *ring.Table) Topology {
	t := Topology{Epoch: w.Epoch, ClusterID: w.ClusterID, Standby: w.Standby,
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
		first, last := slots.Range(i)
		t.Partitions[i] = TopologyPartition{
			Leader:    leader,
			Replicas:  replicas,
			FirstSlot: int(first),
			LastSlot:  int(last),
		}
	}
	return t
}
