package nodeclient

import (
	"slices"
)

// This file maintains the client's set of nodes. The set starts with the seeds, which are the nodes
// listed in Options.Addresses, and then follows the cluster's topology. A node that leaves the
// topology is retired: it receives no new calls, and is removed once its connections are idle.
// Seeds are never removed, so that the client can fall back to them.

// maxNodes is the maximum number of nodes that a client connects to.
const maxNodes = 4096

// addSeeds creates a node for each address in Options.Addresses.
func (c *Client) addSeeds() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all.Store(new([]*Node))
	for _, address := range c.opts.Addresses {
		n := c.nodeAt(address)
		n.seed = true
		if !slices.Contains(c.seeds, n) {
			c.seeds = append(c.seeds, n)
		}
	}
}

// nodeAt returns the node with the given dial address. If there is none, it creates one without
// starting it, or returns nil if the client already has maxNodes nodes. c.mu must be held.
func (c *Client) nodeAt(address string) *Node {
	if n := c.byAddress[address]; n != nil {
		return n
	}
	all := *c.all.Load()
	if len(all) >= maxNodes {
		return nil
	}
	n := newNode(c, address)
	c.byAddress[address] = n
	updated := append(slices.Clip(all), n) // copy, because readers may still use the old slice
	c.all.Store(&updated)
	return n
}

// releaseRetired closes the idle connections of a retired node, and reports whether all of its
// connections are closed. Once they are, it also removes the node, unless the node is a seed.
func (c *Client) releaseRetired(n *Node) bool {
	if !n.closeIdle() {
		return false
	}
	if n.seed {
		return true // keep seeds, which may be needed again
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !n.retired.Load() || c.closed {
		return true
	}
	n.close()
	delete(c.byAddress, n.address)
	updated := slices.DeleteFunc(slices.Clone(*c.all.Load()), func(other *Node) bool { return other == n })
	c.all.Store(&updated)
	return true
}

// retireUnused retires the nodes that the topology no longer needs. It does nothing until at least
// one of the other nodes is reachable. c.mu must be held.
func (c *Client) retireUnused() {
	if c.routes.Load() == nil {
		return
	}
	all := *c.all.Load()
	if !slices.ContainsFunc(all, func(n *Node) bool { return n.inUse && n.reachable() }) {
		return
	}
	for _, n := range all {
		if !n.inUse {
			n.retire()
		}
	}
}

// pick returns a seed node, for requests to a standalone server and for requests that any node can
// execute. It returns the preferred seed if that is reachable, and otherwise switches to another
// reachable seed if there is one.
func (c *Client) pick() *Node {
	preferred := int(c.preferred.Load())
	n := c.seeds[preferred]
	if len(c.seeds) == 1 || n.reachable() {
		return n
	}
	for i := 1; i < len(c.seeds); i++ {
		next := (preferred + i) % len(c.seeds)
		c.seeds[next].start()
		if c.seeds[next].reachable() {
			c.preferred.CompareAndSwap(int32(preferred), int32(next))
			return c.seeds[next]
		}
	}
	return n
}

// reachableNodes returns the nodes that are connected and not retired. The healthy nodes come
// first, then the sick ones, and finally the silent ones, which have stopped replying to requests.
func (c *Client) reachableNodes() (nodes []*Node) {
	var sick, silent []*Node
	for _, n := range *c.all.Load() {
		switch {
		case n.retired.Load() || !n.reachable():
		case n.silent():
			silent = append(silent, n)
		case n.sick.Load():
			sick = append(sick, n)
		default:
			nodes = append(nodes, n)
		}
	}
	if len(nodes) > 1 { // rotate the list to spread the load
		start := int(c.topologyRequests.Add(1)) % len(nodes)
		nodes = slices.Concat(nodes[start:], nodes[:start])
	}
	return slices.Concat(nodes, sick, silent)
}

// NodeNamed returns the node with the given ID or address, or nil if there is no such node.
func (c *Client) NodeNamed(name string) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topology != nil {
		for i, t := range c.topology.Nodes {
			if name == "" || (t.ID != name && t.Address != name) {
				continue
			}
			if r := c.routes.Load(); r != nil {
				return r.nodes[i]
			}
			return c.seeds[c.preferred.Load()] // standalone server
		}
	}
	if n := c.byAddress[name]; n != nil {
		n.startLocked()
		return n
	}
	return nil
}
