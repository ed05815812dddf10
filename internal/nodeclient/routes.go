package nodeclient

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

// Routes is the client's routing table. A key hashes to a slot, as in Redis Cluster, the slot
// belongs to a partition, and the partition is a Raft group whose leader and replicas are nodes.
//
// The table is built from a topology, which is the description of the cluster that the nodes send
// to clients. A topology's epoch is its version number. Each new topology replaces the whole table.
// The only in-place modification is to a partition's leader, when a node redirects a call to a new
// one.
//
// A client of a standalone server has no routes, and sends every call to a seed, which is a node
// listed in Options.Addresses.
type Routes struct {
	nodes []*Node                 // in topology order; nil for a node that cannot be dialed
	parts []retry.Partition[Node] // indexed by partition; modified under client.mu
	slots *ring.Table
}

// unrouted is the value of call.Partition before the partition has been computed.
const unrouted = -2

// CursorBits is the number of low bits in a scan cursor that the server interprets. The client
// stores the partition number in the remaining high bits.
const CursorBits = 48

// route returns the node to which the next attempt of cl should be sent. The node is not
// necessarily connected. The candidates are, in order:
//
//   - the node or connection to which the call is bound (cl.Target or cl.Pin);
//   - the node named by the last redirect (cl.hint), if there are no routes or the call is a script
//     that declares no keys;
//   - the leader of the call's partition, or any replica if the call is a read that allows it;
//   - any node.
func (c *Client) route(cl *Call) *Node {
	if cl.Target != nil {
		return cl.Target
	}
	if cl.Pin != nil {
		return cl.Pin.link.node
	}
	r := c.routes.Load()
	if r == nil {
		if cl.hint != nil {
			return cl.hint
		}
		return c.pick()
	}
	// Compute the partition on the first attempt, and again if a split has since changed the slot
	// table.
	if cl.Partition == unrouted || (cl.routedByKey && cl.slots != r.slots) {
		cl.Partition = r.partitionFor(cl)
		cl.slots = r.slots
		cl.routedByKey = true
	}
	// A session read must reflect the highest log index that the client has seen in its partition.
	// If that index is unknown, prepare makes the read linearizable instead.
	if cl.isSessionRead() && !cl.Raw {
		if toks := c.tokens.Load(); toks != nil {
			toks.prepare(cl)
		}
	}
	if cl.keyless() {
		if n := r.routeKeyless(cl); n != nil {
			return n
		}
	}
	dest := cl.destination()
	if r.has(dest) {
		if n := r.parts[dest].Pick(cl.allowsFollower(), &cl.rotation, rand.Uint64, (*Node).health); n != nil {
			return n
		}
	}
	return c.anyNode(r)
}

// has reports whether r contains a route for the given partition. It returns false if r is nil.
func (r *Routes) has(partition int) bool {
	return r != nil && partition >= 0 && partition < len(r.parts)
}

// partitionFor returns the partition that cl accesses, or AnyPartition if the call is not tied to
// one.
func (r *Routes) partitionFor(cl *Call) int {
	key := cl.Tag
	switch cl.Req.Op {
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		key = ViewOf(cl.Key)
	case wire.OpCommand:
		if key == nil {
			return AnyPartition
		}
	case wire.OpScan:
		return int(cl.Cursor >> CursorBits)
	default:
		return AnyPartition
	}
	return r.slots.Of(key)
}

// anyNode returns a node for a request that any node can execute, preferring one that is connected.
func (c *Client) anyNode(r *Routes) *Node {
	if n := retry.Any(r.nodes, rand.Uint64(), (*Node).health); n != nil {
		return n
	}
	return c.pick()
}

// receiveTopology decodes a topology and installs it, unless the client already has the same or a
// newer one. The from argument is the connection on which it arrived. receiveTopology returns false
// if the encoding is invalid.
func (c *Client) receiveTopology(encoded []byte, from *Conn) bool {
	c.mu.Lock()
	known := c.hasTopology(encoded)
	c.mu.Unlock()
	if known { // common, because every node pushes the same topology
		return true
	}
	t := new(wire.Topology)
	if t.Decode(encoded) != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	usable := len(t.Nodes) > 0 && len(t.Partitions) > 0 && t.ClusterID == c.clusterID
	if c.closed || !usable || c.hasNewer(t, from) || c.hasTopology(encoded) {
		return true
	}
	slots, err := ring.FromFirsts(len(t.Partitions), t.Firsts)
	if err != nil {
		return false
	}
	if old := c.slots; old != nil && slices.Equal(old.Firsts(), slots.Firsts()) && old.Len() == slots.Len() {
		slots = old // reuse the table, since callers detect changes by comparing pointers
	}
	c.setTopology(t, slots, from)
	c.encoded = append(c.encoded[:0], encoded...)
	return true
}

// hasNewer reports whether the client's topology is newer than t. It compares the number of
// partitions before the epoch, because a partition's replicas learn of a split before the epoch
// changes. c.mu must be held.
func (c *Client) hasNewer(t *wire.Topology, from *Conn) bool {
	switch {
	case c.topology == nil:
		return false
	case len(t.Partitions) != len(c.topology.Partitions) && !isSingleServer(t, from) && c.routes.Load() != nil:
		return len(t.Partitions) < len(c.topology.Partitions)
	}
	return t.Epoch < c.topology.Epoch
}

// hasTopology reports whether the client is already using the given encoded topology, unmodified by
// redirects. c.mu must be held.
func (c *Client) hasTopology(encoded []byte) bool {
	return c.topology != nil && bytes.Equal(encoded, c.encoded) && !c.routes.Load().hasRedirects()
}

// setTopology installs t as the current topology and rebuilds the routes. c.mu must be held.
func (c *Client) setTopology(t *wire.Topology, slots *ring.Table, from *Conn) {
	old := c.routes.Load()
	if isSingleServer(t, from) {
		if old != nil { // the cluster has shrunk to a standalone server
			for _, n := range *c.all.Load() {
				n.inUse = false
				if !n.seed {
					n.retire()
				}
			}
			from.link.node.startLocked()
			c.preferred.Store(int32(slices.Index(c.seeds, from.link.node)))
			c.tokens.Store(nil)
			c.routes.Store(nil)
		}
	} else {
		r := c.newRoutes(t, slots, c.chooseNodes(t), old)
		if toks := c.tokens.Load(); toks == nil || toks.slots != r.slots {
			c.tokens.Store(newTokens(r.slots, toks != nil))
		}
		c.routes.Store(r)
	}
	c.topology = t
	c.slots = slots
	c.changeCount++
	c.retireUnused()
	c.notifyChangeLocked()
}

// hasRedirects reports whether a redirect has changed the leader of any partition since r was
// built. client.mu must be held.
func (r *Routes) hasRedirects() bool {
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

// isSingleServer reports whether t describes a standalone server. In that case, the client
// continues to use the address that it dialed, even if the server advertises a different one.
func isSingleServer(t *wire.Topology, from *Conn) bool {
	if len(t.Nodes) != 1 || !from.link.node.seed {
		return false
	}
	n := &t.Nodes[0]
	return n.ID == from.nodeID || !dialable(n.Address)
}

// dialable reports whether address is a host:port pair that identifies a specific host and a
// nonzero port.
func dialable(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || port == "" || port == "0" {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.IsUnspecified()
}

// newRoutes builds the routes for topology t, whose members are reached through the given nodes. If
// the old routes have a more recent leader for a partition than t does, that leader is retained.
// c.mu must be held.
func (c *Client) newRoutes(t *wire.Topology, slots *ring.Table, nodes []*Node, old *Routes) *Routes {
	r := &Routes{
		nodes: nodes,
		parts: make([]retry.Partition[Node], len(t.Partitions)),
		slots: slots,
	}
	inZone := make([]bool, len(t.Nodes))
	for i := range t.Nodes {
		inZone[i] = c.opts.Zone != "" && t.Nodes[i].Zone == c.opts.Zone
		if nodes[i] != nil {
			nodes[i].sick.Store(t.Nodes[i].Sick)
		}
	}
	isMember := func(n *Node) bool { return slices.Contains(nodes, n) }
	for p := range r.parts {
		part := &r.parts[p]
		info := &t.Partitions[p]
		var leader *Node
		var replicas, sameZone []*Node
		for _, i := range info.Replicas {
			n := r.nodes[i]
			if n == nil {
				continue
			}
			replicas = append(replicas, n)
			if inZone[i] {
				sameZone = append(sameZone, n)
			}
		}
		if info.Leader != wire.NoLeader {
			leader = r.nodes[info.Leader]
		}
		// A node that has won an election is running, even if the last attempt to reach it failed.
		if before := c.topology; leader != nil && before != nil && p < len(before.Partitions) &&
			info.Term > before.Partitions[p].Term {
			leader.redial()
		}
		part.Set(leader, info.Term, replicas, sameZone)
		if old != nil && p < len(old.parts) {
			part.KeepNewer(&old.parts[p], isMember, (*Node).health)
		}
	}
	return r
}

// redirect handles a NOT_LEADER reply and reports whether the call can be retried on another node
// immediately. The from argument is the node that sent the reply, and address is the leader that it
// named, or empty if it does not know the leader.
func (c *Client) redirect(cl *Call, from *Node, address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.leaderAt(address)
	cl.redirectedTo = n
	r := c.routes.Load()
	dest := cl.destination()
	if !r.has(dest) {
		cl.hint = n
		return n != nil && n != from
	}
	elsewhere, changed := r.parts[dest].Redirect(from, n)
	if changed {
		c.changeCount++
		c.notifyChangeLocked()
	}
	return elsewhere
}

// Routes returns the current routes, or nil if the server is standalone or they are not known yet.
func (c *Client) Routes() *Routes { return c.routes.Load() }

// Partitions returns the number of partitions.
func (r *Routes) Partitions() int { return len(r.parts) }

// PartitionOf returns the partition that owns key.
func (r *Routes) PartitionOf(key []byte) int { return r.slots.Of(key) }

// Nodes returns the nodes that can be dialed.
func (r *Routes) Nodes() []*Node { return distinct(r.nodes) }

// Members returns the number of nodes in the topology, including those that cannot be dialed.
func (r *Routes) Members() int { return len(r.nodes) }
