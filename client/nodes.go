package client

import (
	"slices"
)

// maxNodes is the maximum number of nodes that a client connects to.
const maxNodes = 4096

// addSeeds adds the nodes of Options.Addresses.
func (c *Client) addSeeds() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all.Store(new([]*node))
	for _, address := range c.opts.Addresses {
		n := c.nodeAt(address)
		n.seed = true
		if !slices.Contains(c.seeds, n) {
			c.seeds = append(c.seeds, n)
		}
	}
}

// nodeAt returns the node with a dial address, and adds it if necessary, but does not start it. It returns
// nil if there are too many nodes. Needs mu.
func (c *Client) nodeAt(address string) *node {
	if n := c.byAddress[address]; n != nil {
		return n
	}
	all := *c.all.Load()
	if len(all) >= maxNodes {
		return nil
	}
	n := newNode(c, address)
	c.byAddress[address] = n
	more := append(slices.Clip(all), n) // readers may still use the old slice
	c.all.Store(&more)
	return n
}

// releaseRetired parks or removes a retired node after its calls have ended. It returns true when it is done.
func (c *Client) releaseRetired(n *node) bool {
	if !n.closeIdle() {
		return false
	}
	if n.seed {
		return true // parked
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !n.retired.Load() || c.closed {
		return true
	}
	n.close()
	delete(c.byAddress, n.address)
	fewer := slices.DeleteFunc(slices.Clone(*c.all.Load()), func(other *node) bool { return other == n })
	c.all.Store(&fewer)
	return true
}

// retireUnused retires nodes that are no longer in the topology, as soon as one node of the topology can be
// reached. Needs mu.
func (c *Client) retireUnused() {
	if c.routes.Load() == nil {
		return
	}
	all := *c.all.Load()
	if !slices.ContainsFunc(all, func(n *node) bool { return n.inTopology && n.reachable() }) {
		return
	}
	for _, n := range all {
		if !n.inTopology {
			n.retire()
		}
	}
}

// connected is called for every new connection.
func (c *Client) connected(cn *conn) {
	if cn.pushes {
		c.refreshSoon() // the client may have missed a topology
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cn.link.node.retired.Load() {
		c.sweeper.notify()
	}
	c.retireUnused()
}

// pick returns the node for requests that any node can execute, and for all requests to a single server.
// That is the preferred seed, or another reachable one.
func (c *Client) pick() *node {
	at := int(c.preferred.Load())
	n := c.seeds[at]
	if len(c.seeds) == 1 || n.reachable() {
		return n
	}
	for i := 1; i < len(c.seeds); i++ {
		other := (at + i) % len(c.seeds)
		c.seeds[other].start()
		if c.seeds[other].reachable() {
			c.preferred.CompareAndSwap(int32(at), int32(other))
			return c.seeds[other]
		}
	}
	return n
}

// reachableNodes returns the connected nodes in use. Nodes with a silent connection come last.
func (c *Client) reachableNodes() (nodes []*node) {
	var silent []*node
	for _, n := range *c.all.Load() {
		switch {
		case n.retired.Load() || !n.reachable():
		case n.silent():
			silent = append(silent, n)
		default:
			nodes = append(nodes, n)
		}
	}
	if len(nodes) > 1 { // do not always start with the same node
		at := int(c.topologyRequests.Add(1)) % len(nodes)
		nodes = slices.Concat(nodes[at:], nodes[:at])
	}
	return append(nodes, silent...)
}
