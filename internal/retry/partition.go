package retry

import "sync/atomic"

// Health is the state of a node from the client's point of view.
type Health uint8

const (
	Down   Health = iota // there is no connection to it
	Silent               // replies are missing, and nothing has arrived for a while
	Well
)

// Partition is the client's knowledge of the leader and the replicas of one partition. N is the client's
// type for a node. The health functions must not block.
//
// A newer topology replaces the whole Partition. Only the leader is changed in place, when a node redirects
// the client.
type Partition[N any] struct {
	leader   atomic.Pointer[N] // nil: unknown
	term     uint64            // term of the leader in the topology; 0: unknown
	moved    bool              // the leader changed after the topology arrived
	replicas []*N              // all replicas, including the leader
	near     []*N              // replicas in the client's zone; all replicas if there are none, or without a zone
}

// Set sets the partition from a topology. If the topology has no leader, leader is nil and term is 0. near
// may be empty.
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

// KeepNewer keeps the leader from old if the new topology is outdated, because topologies come from many
// nodes, and some of them are behind. named reports whether a node is in the topology.
//
// A redirect contains a leader without a term. Such a leader is kept against a topology with the old term
// only while the node is healthy: the redirecting node may have been outdated itself, and its leader may
// have failed long ago.
func (p *Partition[N]) KeepNewer(old *Partition[N], named func(*N) bool, health func(*N) Health) {
	leader := old.leader.Load()
	if leader == nil || !named(leader) || old.term == 0 {
		return
	}
	redirectedSince := p.term == old.term && old.moved
	if p.term < old.term || (redirectedSince && health(leader) == Well) {
		p.leader.Store(leader)
		p.term = old.term
		p.moved = old.moved
	}
}

// Leader returns the leader, or nil if it is unknown.
func (p *Partition[N]) Leader() *N { return p.leader.Load() }

// Moved reports whether the leader changed after the topology arrived.
func (p *Partition[N]) Moved() bool { return p.moved }

// Pick returns the node for a request. A relaxed read need not go to the leader: it goes to a healthy
// replica, preferably a near one. Other requests go to the leader, healthy or not. If the leader is
// unknown, they go to the replicas in turn; rotation counts these attempts of one request. The result is nil if
// no node is known for the partition. Any node may then have a newer topology.
//
// Pick calls random at most once.
func (p *Partition[N]) Pick(relaxed bool, rotation *uint32, random func() uint64, health func(*N) Health) *N {
	if !relaxed {
		if n := p.leader.Load(); n != nil {
			return n
		}
	}
	return p.pick(relaxed, rotation, random, health)
}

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

// Replica returns a healthy replica, preferably a near one, or nil if there is none.
func (p *Partition[N]) Replica(random uint64, health func(*N) Health) *N {
	if n := anyWell(p.near, random, health); n != nil {
		return n
	}
	return anyWell(p.replicas, random, health)
}

// anyWell returns one of the healthy nodes, or nil if there is none.
func anyWell[N any](nodes []*N, random uint64, health func(*N) Health) *N {
	at := int(below(random, uint64(len(nodes))))
	for i := range nodes {
		if n := nodes[(at+i)%len(nodes)]; n != nil && health(n) == Well {
			return n
		}
	}
	return nil
}

// Any returns a node for a request that every node can execute: a healthy one if possible, otherwise any.
// Some of the nodes may be nil.
func Any[N any](nodes []*N, random uint64, health func(*N) Health) *N {
	if n := anyWell(nodes, random, health); n != nil {
		return n
	}
	return anyWell(nodes, random, func(*N) Health { return Well }) // whatever its health
}

// Redirect records that a node has redirected the client to another leader, named. named is nil if the node
// does not know the leader. elsewhere means that there is another node to try immediately; changed means that
// the known leader has changed.
func (p *Partition[N]) Redirect(from, named *N) (elsewhere, changed bool) {
	switch leader := p.leader.Load(); {
	case named == from: // the node contradicts itself
		return false, false
	case named == leader:
		return named != nil, false // another request was redirected already
	case named == nil && leader != from:
		return leader != nil, false // the client knows a newer leader
	}
	p.leader.Store(named)
	p.moved = true
	return named != nil, true
}

// Elsewhere reports whether another node than silent can answer a request that waits for silent.
func (p *Partition[N]) Elsewhere(relaxed bool, silent *N, health func(*N) Health) bool {
	if relaxed && p.Replica(0, health) != nil {
		return true
	}
	leader := p.leader.Load()
	return leader != nil && leader != silent && health(leader) != Down
}
