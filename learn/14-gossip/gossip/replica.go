package gossip

import (
	"cmp"
	"slices"
)

// Tick starts one round of gossip.
func (n *Node) Tick() {
	// Pick a random peer, skipping over our own ID.
	peer := 1 + n.Rand.IntN(n.Nodes-1)
	if peer >= n.ID {
		peer++
	}
	n.send(peer, false)
}

// Receive handles a message from another node.
func (n *Node) Receive(m Message) {
	for key, theirs := range m.State.Timestamped {
		n.keepLater(key, theirs)
	}
	for key, theirs := range m.State.Versions {
		for _, version := range theirs {
			n.addVersion(key, version)
		}
	}
	for key, theirs := range m.State.Counters {
		// Each total is increased by only one node, so the larger of two copies is the newer one.
		ours := n.State.Counters[key]
		n.State.Counters[key] = Counter{join(ours.Added, theirs.Added), join(ours.Subtracted, theirs.Subtracted)}
	}
	if !m.IsReply {
		n.send(m.From, true)
	}
}

// Set writes a last-write-wins value. now is the current time on this node's clock.
func (n *Node) Set(key, value string, now int) {
	// If our clock is behind, our own write can lose immediately. That is correct, because the
	// other nodes would discard it too.
	n.keepLater(key, Timestamped{Value: value, Time: now, Node: n.ID})
}

// keepLater stores write if it is later than the key's current value. Equal timestamps are ordered
// by node ID, so that all nodes pick the same winner.
func (n *Node) keepLater(key string, write Timestamped) {
	current := n.State.Timestamped[key]
	if cmp.Or(cmp.Compare(write.Time, current.Time), cmp.Compare(write.Node, current.Node)) > 0 {
		n.State.Timestamped[key] = write
	}
}

// Get returns a key's current values, in any order, along with the version vector to pass to a
// later Put.
func (n *Node) Get(key string) (values []string, seen Vector) {
	for _, version := range n.State.Versions[key] {
		values = append(values, version.Value)
		seen = join(seen, version.Seen)
		seen[version.Node] = max(seen[version.Node], version.Number)
	}
	return values, seen
}

// Put writes a value that replaces the writes in seen. The client obtained seen from an earlier Get
// of this key, on any node. If the client has not read the key, seen is nil.
func (n *Node) Put(key, value string, seen Vector) {
	// Derive the number from this node's own state. The client's vector may be stale, and could
	// make us reuse a number.
	_, known := n.Get(key)
	n.addVersion(key, Version{Value: value, Node: n.ID, Number: known[n.ID] + 1, Seen: seen})
}

// addVersion merges one version into the node's state. The version may come from a client or from
// another node.
func (n *Node) addVersion(key string, version Version) {
	versions := n.State.Versions[key]
	for _, ours := range versions {
		isSame := ours.Node == version.Node && ours.Number == version.Number
		if isSame || replaces(ours, version) {
			return
		}
	}
	versions = slices.DeleteFunc(versions, func(ours Version) bool { return replaces(version, ours) })
	n.State.Versions[key] = append(versions, version)
}

// replaces reports whether the client that wrote a had already seen b.
func replaces(a, b Version) bool {
	return a.Seen[b.Node] >= b.Number
}

// Add changes a counter by delta, which may be negative.
func (n *Node) Add(key string, delta int) {
	counter := n.State.Counters[key]
	// Both totals must only ever increase. If a total could decrease, merging would replace it with
	// one of its own older, larger copies.
	if delta >= 0 {
		counter.Added = join(counter.Added, Vector{n.ID: counter.Added[n.ID] + delta})
	} else {
		counter.Subtracted = join(counter.Subtracted, Vector{n.ID: counter.Subtracted[n.ID] - delta})
	}
	n.State.Counters[key] = counter
}

// Count returns the value of a counter. A new counter is 0.
func (n *Node) Count(key string) int {
	counter := n.State.Counters[key]
	total := 0
	for node := 1; node <= n.Nodes; node++ {
		total += counter.Added[node] - counter.Subtracted[node]
	}
	return total
}

// join returns a new vector that holds, for each node, the maximum of its numbers in a and b.
func join(a, b Vector) Vector {
	joined := Vector{}
	for _, vector := range []Vector{a, b} {
		for node, number := range vector {
			joined[node] = max(joined[node], number)
		}
	}
	return joined
}
