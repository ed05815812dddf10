package client

import (
	"context"
	"iter"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Topology describes the nodes of a cluster and how the partitions are distributed among them.
type Topology struct {
	Epoch      uint64 // increases with every change to the topology
	ClusterID  string
	Nodes      []TopologyNode
	Partitions []TopologyPartition
	Standby    bool // whether the cluster is a standby, which rejects writes with ErrReadOnly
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
	if t, _, ok := c.view(); ok && !c.isReplaced() {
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
		// Install the topology now, because the server will not push one that it has already sent
		// in a reply.
		c.receiveTopology(cl.dst, cl.via)
	}
	return publicTopology(&w, slots), nil
}

// WatchTopology returns an iterator that yields the current topology and then each newer one. A
// slow consumer may skip intermediate topologies, but always receives the latest. The iterator
// stops when ctx is done, the client is closed, or the cluster has been replaced.
//
// The iterator blocks until the first topology is known. If the server does not push topologies, it
// yields nothing.
func (c *Client) WatchTopology(ctx context.Context) iter.Seq[Topology] {
	return func(yield func(Topology) bool) {
		seen := uint64(0)
		for {
			changed := c.changes()
			if t, count, ok := c.view(); ok && count != seen {
				if seen = count; !yield(t) {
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

// view returns the current topology and the value of c.changeCount. It returns false if no topology
// is known yet.
func (c *Client) view() (t Topology, changeCount uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topology == nil {
		return t, 0, false
	}
	t = publicTopology(c.topology, c.slots)
	r := c.routes.Load()
	if r == nil {
		if t.Nodes[0].Address == "" { // a standalone server may not know its own address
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

// publicTopology converts a topology from its wire form to its public form.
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
