package nodeclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file decides at which address the client reaches each member of the cluster.
//
// A member advertises an address in the topology, but that address may work only within the
// cluster's own network, as with containers whose ports are published on the host. If the handshake
// shows that a seed (an address in Options.Addresses) leads to the member, the client therefore
// keeps using the seed.
//
// A seed may be a load balancer, or may change hands, so it stands for a member only while its
// connections to that member are open. Whenever a connection opens or closes, the client chooses
// the addresses again. As long as any member has not been reached, it also dials all seeds.

// memberID returns the ID of the cluster member to which the node's ordinary connections lead, or
// "" if there is no such connection.
func (n *Node) memberID() string {
	for cn := range n.ordinaryConns {
		if cn.pushes { // a router does not push topologies
			return cn.nodeID
		}
	}
	return ""
}

// leadsTo reports whether n, which may be nil, is connected to the given member.
func (n *Node) leadsTo(member *wire.TopologyNode) bool {
	return n != nil && member.ID != "" && n.memberID() == member.ID
}

// admit installs cn as the connection of its link. It returns an error instead if the link belongs
// to a seed whose ordinary connections lead to a different member.
func (c *Client) admit(cn *Conn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := cn.link.node
	for other := range n.conns {
		if !n.seed || !cn.pushes || !other.pushes || other.nodeID == cn.nodeID {
			continue
		}
		n.leadsToSeveral = true
		err := fmt.Errorf("the address led to node %s, but now leads to node %s", other.nodeID, cn.nodeID)
		if other.link != n.longPolls || n.memberID() != "" {
			return cn.link.dialError(wire.Unavailable, err)
		}
		// Only the connection for long polls is left. It must give way, because it may be idle and
		// would then never notice that its machine has been replaced.
		c.wg.Go(func() { other.fail(err) })
	}
	cn.link.setConnLocked(cn, nil)
	return nil
}

// chooseNodes returns the node through which to reach each member of t, or nil for a member that
// cannot be dialed. It starts the nodes that are needed, and marks them as in use. c.mu must be
// held.
func (c *Client) chooseNodes(t *wire.Topology) []*Node {
	for _, n := range *c.all.Load() {
		n.inUse = false
	}
	nodes := make([]*Node, len(t.Nodes))
	for i := range t.Nodes {
		member := &t.Nodes[i]
		seed := c.seedFor(member)
		// Behind a load balancer, the advertised address takes over as soon as it works.
		if seed == nil || seed.leadsToSeveral {
			nodes[i] = c.advertisedNode(member.Address)
		}
		if seed != nil {
			nodes[i] = seed
			seed.use()
		}
		if !nodes[i].leadsTo(member) {
			for _, n := range c.seeds {
				n.use()
			}
		}
	}
	return nodes
}

// seedFor returns a seed that is connected to the member. It returns nil if there is none, or if
// the client is already using a connection to the member's advertised address. c.mu must be held.
func (c *Client) seedFor(member *wire.TopologyNode) *Node {
	if n := c.byAddress[c.mapAddress(member.Address)]; n.leadsTo(member) && !n.retired.Load() {
		return nil
	}
	for _, n := range c.seeds {
		if n.leadsTo(member) {
			return n
		}
	}
	return nil
}

// advertisedNode starts and returns the node for an advertised address. It returns nil if the
// address cannot be dialed. c.mu must be held.
func (c *Client) advertisedNode(address string) *Node {
	if !dialable(address) || c.closed {
		return nil
	}
	n := c.nodeAt(c.mapAddress(address))
	if n != nil {
		n.use()
	}
	return n
}

// mapAddress applies Options.AddressMap to an advertised address and returns the address to dial.
func (c *Client) mapAddress(address string) string {
	if c.opts.AddressMap == nil || !dialable(address) {
		return address
	}
	return cmp.Or(c.opts.AddressMap(address), address)
}

// leaderAt returns the node for the advertised address in a NOT_LEADER reply, or nil if it cannot
// be dialed. c.mu must be held.
func (c *Client) leaderAt(address string) *Node {
	if r := c.routes.Load(); r != nil && dialable(address) {
		for i, n := range r.nodes {
			if member := &c.topology.Nodes[i]; member.Address == address && n.leadsTo(member) {
				return n
			}
		}
	}
	return c.advertisedNode(address) // assume that it is a member until the next topology arrives
}

// reroute chooses the members' addresses again after a connection has opened or closed. c.mu must
// be held.
func (c *Client) reroute() {
	old := c.routes.Load()
	if old == nil || c.closed {
		return
	}
	if nodes := c.chooseNodes(c.topology); !slices.Equal(nodes, old.nodes) {
		c.routes.Store(c.newRoutes(c.topology, c.slots, nodes, old))
	}
	// A leader that is known only from a redirect may be missing from the topology.
	r := c.routes.Load()
	for p := range r.parts {
		if leader := r.parts[p].Leader(); leader != nil {
			leader.inUse = true
		}
	}
	c.retireUnused()
}

// awaitSeeds waits until every seed that may lead to an unreached member has been tried once, for
// at most nextSeedAfter. Calls to all nodes are not retried, so they would miss that member.
func (c *Client) awaitSeeds(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, nextSeedAfter)
	defer cancel()
	isPending := func(seed *Node) bool {
		r := c.routes.Load()
		finished, _ := seed.firstAttempt(ctx)
		return !finished && r != nil && !slices.Contains(r.nodes, seed) && !seed.retired.Load()
	}
	for changed := c.changes(); slices.ContainsFunc(c.seeds, isPending); changed = c.changes() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// unreachableLeader describes the leader to which the call was last redirected, as a suffix for an
// error message. It returns "" unless the client has been unable to connect to that leader.
func (c *Client) unreachableLeader(cl *Call) string {
	if cl.redirectedTo == nil || cl.redirectedTo.reachable() {
		return ""
	}
	text := "; the leader cannot be reached at " + cl.redirectedTo.address
	if err := cl.redirectedTo.links[0].lastError(); err != nil {
		text += ": " + err.Error()
	}
	return text
}
