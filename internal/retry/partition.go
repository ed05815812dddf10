package retry

import "sync/atomic"

// Health is the state of a node as observed by the client.
type Health uint8

const (
	Down   Health = iota // the client is not connected to the node
	Silent               // replies are outstanding, and nothing has arrived for a while
	Sick                 // the node replies, but the cluster reports that it is slow or unreliable
	Healthy
)

// Partition is the client's view of the leader and replicas of one partition. N is the client's
// node type. The health callbacks passed to its methods must not block.
//
// When a newer topology arrives, the client replaces the entire Partition. Only the leader is
// updated in place, when a node redirects the client.
type Partition[N any] struct {
	leader   atomic.Pointer[N] // nil if unknown
	term     uint64            // the leader's term according to the topology, or 0 if unknown
	moved    bool              // a redirect changed the leader after the topology arrived
	replicas []*N              // all replicas, including the leader
	// near lists the replicas in the client's zone. It lists all replicas if the client has no zone
	// or the zone has no replica.
	near []*N
}

// Set initializes the partition from a topology. If the topology does not name a leader, leader is
// nil and term is 0. The near list may be empty.
func (p *Partition[N]) Set(leader *N, term uint64, replicas, near []*N) {
	p.leader.Store(leader)
	p.term = term
	p.moved = false
	p.replicas = replicas
	p.near = near
	if len(near) == 0 {
		p.near = replicas
	}
}

// KeepNewer carries the leader over from old if p was built from a stale topology. This can happen
// because the client fetches topologies from many nodes, some of which lag behind. The inTopology
// callback reports whether a node is part of the new topology.
//
// A redirect names a leader but not its term. If the new topology has the same term as the old one,
// a leader learned from a redirect is preferred only while that leader replies. The redirecting
// node may itself have been out of date, and the leader that it named may have failed long ago.
func (p *Partition[N]) KeepNewer(old *Partition[N], inTopology func(*N) bool, health func(*N) Health) {
	leader := old.leader.Load()
	if leader == nil || !inTopology(leader) || old.term == 0 {
		return
	}
	redirectedSince := p.term == old.term && old.moved
	if p.term < old.term || (redirectedSince && health(leader) >= Sick) {
		p.leader.Store(leader)
		p.term = old.term
		p.moved = old.moved
	}
}

// Leader returns the leader, or nil if it is unknown.
func (p *Partition[N]) Leader() *N { return p.leader.Load() }

// Moved reports whether a redirect has changed the leader since the topology arrived.
func (p *Partition[N]) Moved() bool { return p.moved }

// Pick returns the node that a request should be sent to.
//
// A relaxed read is a read that any replica may serve. It goes to a healthy replica, preferably one
// in the client's zone. All other requests go to the leader, even if the leader is unhealthy. If
// the leader is unknown, Pick cycles through the replicas that are not down, using rotation as the
// request's position in that cycle.
//
// Pick returns nil if there is no usable node. The caller should then fetch a newer topology from
// any node. Pick calls random at most once.
func (p *Partition[N]) Pick(relaxed bool, rotation *uint32, random func() uint64, health func(*N) Health) *N {
	if !relaxed {
		if n := p.leader.Load(); n != nil {
			return n
		}
	}
	return p.pick(relaxed, rotation, random, health)
}

// pick is the slow path of Pick.
func (p *Partition[N]) pick(relaxed bool, rotation *uint32, random func() uint64, health func(*N) Health) *N {
	if relaxed {
		if n := p.Replica(random(), health); n != nil {
			return n
		}
		if n := p.leader.Load(); n != nil {
			return n
		}
	}
	*rotation++
	for i := range p.replicas {
		if n := p.replicas[(int(*rotation)+i)%len(p.replicas)]; health(n) != Down {
			return n
		}
	}
	return nil
}

// Replica returns a healthy replica, preferably one in the client's zone. If no replica is healthy,
// it returns a sick one, or else nil.
func (p *Partition[N]) Replica(random uint64, health func(*N) Health) *N {
	if n := anyAtLeast(Healthy, p.near, random, health); n != nil {
		return n
	}
	return anyReplying(p.replicas, random, health)
}

// anyReplying returns a randomly chosen healthy node, or else a sick one, or else nil.
func anyReplying[N any](nodes []*N, random uint64, health func(*N) Health) *N {
	if n := anyAtLeast(Healthy, nodes, random, health); n != nil {
		return n
	}
	return anyAtLeast(Sick, nodes, random, health)
}

// anyAtLeast returns a randomly chosen node whose health is at least the given one, or nil.
func anyAtLeast[N any](least Health, nodes []*N, random uint64, health func(*N) Health) *N {
	start := int(scaleRandom(random, uint64(len(nodes))))
	for i := range nodes {
		if n := nodes[(start+i)%len(nodes)]; n != nil && health(n) >= least {
			return n
		}
	}
	return nil
}

// Any picks a node for a request that every node can execute. It prefers healthy nodes but falls
// back to unhealthy ones. Nil elements of nodes are skipped.
func Any[N any](nodes []*N, random uint64, health func(*N) Health) *N {
	if n := anyReplying(nodes, random, health); n != nil {
		return n
	}
	return anyAtLeast(Down, nodes, random, health)
}

// Redirect records a NOT_LEADER reply. from is the node that sent it, and newLeader is the leader
// that it named, or nil if it does not know one. The result elsewhere reports whether there is
// another node to try immediately, and changed reports whether the known leader was updated.
func (p *Partition[N]) Redirect(from, newLeader *N) (elsewhere, changed bool) {
	switch leader := p.leader.Load(); {
	case newLeader == from: // the node claims to be the leader but rejected the request
		return false, false
	case newLeader == leader:
		return newLeader != nil, false // another request already received this redirect
	case newLeader == nil && leader != from:
		return leader != nil, false // the client already knows a newer leader
	}
	p.leader.Store(newLeader)
	p.moved = true
	return newLeader != nil, true
}

// Elsewhere reports whether a request that is waiting for the given silent node could be served by
// a different node.
func (p *Partition[N]) Elsewhere(relaxed bool, silent *N, health func(*N) Health) bool {
	if relaxed && p.Replica(0, health) != nil {
		return true
	}
	leader := p.leader.Load()
	return leader != nil && leader != silent && health(leader) != Down
}
