package nodeclient

import (
	"context"
	"iter"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Topology describes the nodes and partitions of a cluster. It must not be modified.
type Topology struct {
	wire.Topology
	Slots *ring.Table
}

// Topology returns the client's view of the cluster, including the leaders that it has learned from
// redirects. It sends a request only if the client has no topology.
func (c *Client) Topology(ctx context.Context) (Topology, error) {
	if t, _, ok := c.view(); ok && !c.isReplaced() {
		return t, nil
	}
	cl := c.Begin(wire.OpTopology, "")
	defer c.Release(cl)
	if err := c.Do(ctx, cl); err != nil {
		return Topology{}, err
	}
	var w wire.Topology
	if err := w.Decode(cl.Dst); err != nil {
		return Topology{}, c.Malformed(cl, err)
	}
	slots, err := ring.FromFirsts(len(w.Partitions), w.Firsts)
	if err != nil {
		return Topology{}, c.Malformed(cl, err)
	}
	if cl.Via.pushes {
		// Install the topology now, because the server will not push one that it has already sent
		// in a reply.
		c.receiveTopology(cl.Dst, cl.Via)
	}
	return Topology{w, slots}, nil
}

// WatchTopology yields the current topology and then each newer one, until ctx is done or the client
// is shut down.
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
	t = Topology{*c.topology, c.slots}
	r := c.routes.Load()
	if r == nil {
		if t.Nodes[0].Address == "" { // a standalone server may not know its own address
			t.Nodes = slices.Clone(t.Nodes)
			t.Nodes[0].Address = c.seeds[c.preferred.Load()].address
		}
		return t, c.changeCount, true
	}
	t.Partitions = slices.Clone(t.Partitions)
	for p := range t.Partitions {
		leader := r.parts[p].Leader()
		t.Partitions[p].Leader = wire.NoLeader
		if i := slices.Index(r.nodes, leader); leader != nil && i >= 0 {
			t.Partitions[p].Leader = uint16(i)
		}
	}
	return t, c.changeCount, true
}
