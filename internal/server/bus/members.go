package bus

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file maintains a server's list of the nodes, and counts majorities and quorums among them. See
// "Membership" in the package comment.

// nodeCount returns the number of nodes in the cluster.
func (b *Bus) nodeCount() int {
	if b.peers.isMember {
		return len(b.peers.all) + 1
	}
	return len(b.peers.all)
}

func (b *Bus) isSick(p *peer) bool { return slices.Contains(b.peers.sick, p.id) }

func (b *Bus) majority() int { return b.nodeCount()/2 + 1 }

// quorum returns the smallest number of nodes that overlaps every majority. A node that has just
// joined is counted only after the existing nodes have confirmed that nothing from before its
// arrival is missing. Similarly, a node that has just left may still be part of a majority.
func (b *Bus) quorum() int {
	established := b.countNodes(func(p *peer) bool { return !b.open || p.joinedAt <= b.syncedAt })
	if b.open && b.peers.shrunkAt > b.syncedAt {
		established++
	}
	return (established + 1) / 2
}

// countNodes returns the number of nodes that satisfy a condition. If this server is a member, it
// is always counted.
func (b *Bus) countNodes(cond func(*peer) bool) int {
	n := b.nodeCount()
	for _, p := range b.peers.all {
		if !cond(p) {
			n--
		}
	}
	return n
}

// refreshPeers updates the list of nodes in the background.
func (b *Bus) refreshPeers() {
	ps := &b.peers
	if !b.active() {
		ps.known = false
		ps.refreshedAt = 0 // the next use must not wait for the pause between two lookups
		return
	}
	if ps.refreshing || (ps.known && b.now-ps.refreshedAt < heartbeatInterval) || b.now-ps.refreshedAt < tickInterval {
		return
	}
	ps.refreshing = true
	b.work.Go(func() {
		ctx, cancel := context.WithTimeout(b.ctx, requestTimeout)
		defer cancel()
		members, err := b.o.Members(ctx)
		b.lock()
		defer b.unlock()
		ps.refreshing = false
		ps.refreshedAt = b.now
		ps.sick = members.Sick
		// A list from another node takes precedence over an older lookup, but only while one of its
		// nodes responds. For example, a standalone node may return with a new identity.
		responds := func(p *peer) bool { return !p.failing }
		superseded := members.Epoch < ps.epoch && ps.known && slices.ContainsFunc(ps.all, responds)
		if err == nil && !superseded {
			b.setMembers(members)
		}
		// If the lookup failed, keep using the previous list. A node must not treat an empty list
		// as valid, because it would then count itself as a majority.
		ps.known = ps.known || err == nil || len(ps.all) > 0 || b.o.Router
	})
}

// setMembers replaces the list of nodes.
func (b *Bus) setMembers(members wire.Members) {
	ps := &b.peers
	// Other servers may go on using the old list for a moment. A server that is not open yet need
	// not care, because it does not owe their records to any subscriber.
	var changedAt time.Duration
	if ps.known && b.open {
		changedAt = b.now + lossTimeout
	}
	self := b.o.Self()
	before := b.nodeCount()
	ps.epoch = members.Epoch
	ps.isMember = slices.Contains(members.IDs, self)
	ps.all = slices.DeleteFunc(ps.all, func(p *peer) bool { return !slices.Contains(members.IDs, p.id) })
	if b.nodeCount() < before {
		ps.shrunkAt = changedAt
	}
	for _, id := range members.IDs {
		if id != self && !slices.ContainsFunc(ps.all, func(p *peer) bool { return p.id == id }) {
			ps.all = append(ps.all, &peer{id: id, joinedAt: changedAt, restartedAt: changedAt})
		}
	}
}

// passOnMembers adds this node's member list to a reply if the sender of the request has an older
// one. The sender could otherwise count this node toward a majority that is no longer valid.
func (b *Bus) passOnMembers(ctx context.Context, request, reply *wire.Exchange) error {
	if request.Flags&wire.ExchangeMembers == 0 {
		return nil
	}
	members, err := b.o.Members(ctx)
	if members.Epoch > request.Members.Epoch {
		reply.Flags |= wire.ExchangeMembers
		reply.Members = members
	}
	return err
}
