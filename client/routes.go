package client

import (
	"bytes"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// routes maps partitions to nodes. A newer topology replaces the whole value. Only the leaders are changed
// in place, when a node names a new one.
type routes struct {
	nodes []*node                 // same order as in the topology; nil: cannot be dialled
	parts []retry.Partition[node] // index: partition; modified under client.mu
	slots *ring.Table
}

// unplaced is the partition of a call before it is computed.
const unplaced = -2

// cursorBits is the number of low bits in a scan cursor that belong to the server. The client stores the
// partition above them.
const cursorBits = 48

// route returns the node for the call. That node may not be connected.
func (c *Client) route(cl *call) *node {
	if cl.target != nil {
		return cl.target
	}
	if cl.pin != nil {
		return cl.pin.link.node
	}
	r := c.routes.Load()
	if r == nil {
		if cl.hint != nil {
			return cl.hint
		}
		return c.pick()
	}
	if cl.partition == unplaced || cl.placed && cl.slots != r.slots {
		cl.partition = r.place(cl)
		cl.slots = r.slots
		cl.placed = true
	}
	if cl.req.Flags&wire.FlagConsistency != 0 && cl.req.Consistency == wire.SessionReads && !cl.raw {
		if seen := c.seen.Load(); seen != nil {
			seen.prepare(cl)
		}
	}
	if cl.keyless() {
		if n := r.routeKeyless(cl); n != nil {
			return n
		}
	}
	if cl.partition < 0 || cl.partition >= len(r.parts) {
		return c.anyNode(r)
	}
	if n := r.parts[cl.partition].Pick(cl.relaxed(), &cl.turn, rand.Uint64, (*node).health); n != nil {
		return n
	}
	return c.anyNode(r)
}

// place returns the partition of a call, or AnyPartition.
func (r *routes) place(cl *call) int {
	key := cl.tag
	switch cl.req.Op {
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		key = viewOf(cl.key)
	case wire.OpCommand:
		if key == nil {
			return AnyPartition
		}
	case wire.OpScan:
		return int(cl.cursor >> cursorBits)
	default:
		return AnyPartition
	}
	return r.slots.Of(key)
}

// anyNode returns a node for requests that every node can execute. It prefers connected nodes.
func (c *Client) anyNode(r *routes) *node {
	if n := retry.Any(r.nodes, rand.Uint64(), (*node).health); n != nil {
		return n
	}
	return c.pick()
}

// learn uses an encoded topology from a connection if it is newer. It returns false if the encoding is
// invalid.
func (c *Client) learn(encoded []byte, from *conn) bool {
	c.mu.Lock()
	known := c.knows(encoded)
	c.mu.Unlock()
	if known { // every node sends the same topology
		return true
	}
	t := new(wire.Topology)
	if t.Decode(encoded) != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(t.Nodes) == 0 || len(t.Partitions) == 0 ||
		t.ClusterID != c.clusterID || c.hasNewer(t, from) || c.knows(encoded) {
		return true
	}
	slots, err := ring.FromFirsts(len(t.Partitions), t.Firsts)
	if err != nil {
		return false
	}
	if old := c.slots; old != nil && slices.Equal(old.Firsts(), slots.Firsts()) && old.Len() == slots.Len() {
		slots = old // equal pointers mean that nothing has changed
	}
	c.adopt(t, slots, from)
	c.encoded = append(c.encoded[:0], encoded...)
	return true
}

// hasNewer reports whether the client's topology is newer than t. The replicas of a partition know
// of its split before the epoch changes, so the number of partitions counts first. Needs mu.
func (c *Client) hasNewer(t *wire.Topology, from *conn) bool {
	switch {
	case c.topology == nil:
		return false
	case len(t.Partitions) != len(c.topology.Partitions) && !isLone(t, from) && c.routes.Load() != nil:
		return len(t.Partitions) < len(c.topology.Partitions)
	}
	return t.Epoch < c.topology.Epoch
}

// knows reports whether the client already uses this encoded topology. Needs mu.
func (c *Client) knows(encoded []byte) bool {
	return c.topology != nil && bytes.Equal(encoded, c.encoded) && !c.routes.Load().isMoved()
}

// adopt replaces the present topology. Needs mu.
func (c *Client) adopt(t *wire.Topology, slots *ring.Table, from *conn) {
	old := c.routes.Load()
	if isLone(t, from) {
		if old != nil { // it has been a cluster before
			for _, n := range *c.all.Load() {
				n.named = false
				if !n.seed {
					n.retire()
				}
			}
			from.link.node.startLocked()
			c.preferred.Store(int32(slices.Index(c.seeds, from.link.node)))
			c.seen.Store(nil)
			c.routes.Store(nil)
		}
	} else {
		r := c.newRoutes(t, slots, from, old)
		if seen := c.seen.Load(); seen == nil || seen.slots != r.slots {
			c.seen.Store(newTokens(r.slots, seen != nil))
		}
		c.routes.Store(r)
	}
	c.topology, c.slots = t, slots
	c.views++
	c.tidy()
	c.announceLocked()
}

// isMoved reports whether any leader was changed in place. Needs client.mu.
func (r *routes) isMoved() bool {
	if r == nil {
		return false
	}
	for i := range r.parts {
		if r.parts[i].Moved() {
			return true
		}
	}
	return false
}

// isLone reports whether the topology describes a single server. The client keeps the address that it has
// used so far, even if the server advertises another one.
func isLone(t *wire.Topology, from *conn) bool {
	if len(t.Nodes) != 1 || !from.link.node.seed {
		return false
	}
	n := &t.Nodes[0]
	return n.ID == from.nodeID || !dialable(n.Address)
}

// dialable reports whether the address has a valid form.
func dialable(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || port == "" || port == "0" {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.IsUnspecified()
}

// newRoutes returns the routes for a topology. old are the present routes. Needs mu.
func (c *Client) newRoutes(t *wire.Topology, slots *ring.Table, from *conn, old *routes) *routes {
	for _, n := range *c.all.Load() {
		n.named = false
	}
	r := &routes{
		nodes: make([]*node, len(t.Nodes)),
		parts: make([]retry.Partition[node], len(t.Partitions)),
		slots: slots,
	}
	inZone := make([]bool, len(t.Nodes))
	for i := range t.Nodes {
		inZone[i] = c.opts.Zone != "" && t.Nodes[i].Zone == c.opts.Zone
		r.nodes[i] = c.nodeOf(&t.Nodes[i], from)
		if r.nodes[i] != nil {
			r.nodes[i].named = true
			r.nodes[i].startLocked()
		}
	}
	for p := range r.parts {
		part, told := &r.parts[p], &t.Partitions[p]
		var leader *node
		var replicas, near []*node
		for _, i := range told.Replicas {
			n := r.nodes[i]
			if n == nil {
				continue
			}
			replicas = append(replicas, n)
			if inZone[i] {
				near = append(near, n)
			}
		}
		if told.Leader != wire.NoLeader {
			leader = r.nodes[told.Leader]
		}
		part.Set(leader, told.Term, replicas, near)
		if old != nil && p < len(old.parts) {
			part.KeepNewer(&old.parts[p], func(n *node) bool { return n.named }, (*node).health)
		}
	}
	return r
}

// nodeOf returns the node for an entry of the topology; nil if it cannot be dialled. Needs mu.
func (c *Client) nodeOf(t *wire.TopologyNode, from *conn) *node {
	if !dialable(t.Address) {
		if t.ID == from.nodeID {
			return from.link.node
		}
		return nil
	}
	return c.nodeAt(c.mapped(t.Address))
}

// mapped returns the address to dial for an advertised address.
func (c *Client) mapped(address string) string {
	if c.opts.AddressMap != nil {
		if to := c.opts.AddressMap(address); to != "" {
			return to
		}
	}
	return address
}

// redirect handles a node's answer that it does not lead the call's partition. address is the leader that
// it named, or empty if it knows none. redirect reports whether the call can be sent to another node at
// once.
func (c *Client) redirect(cl *call, from *node, address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var n *node
	if dialable(address) && !c.closed {
		if n = c.nodeAt(c.mapped(address)); n != nil {
			n.named = true // until the next topology
			n.startLocked()
		}
	}
	r := c.routes.Load()
	if r == nil || cl.partition < 0 || cl.partition >= len(r.parts) {
		cl.hint = n
		return n != nil && n != from
	}
	elsewhere, changed := r.parts[cl.partition].Redirect(from, n)
	if changed {
		c.views++
		c.announceLocked()
	}
	return elsewhere
}
