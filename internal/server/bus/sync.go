package bus

import (
	"slices"
	"time"
)

// This file decides whether a server is in sync, meaning that it has not missed any complete record.
// For example, with five nodes, every complete record is on at least three, so any three nodes
// together hold all of them. If the server has delivered everything that three nodes reported in
// reply to requests sent at time t or later, it was in sync at t.
//
// A server is listening while it has, or recently had, subscribers. It becomes open (b.open), and
// may confirm subscriptions, once it has been in sync since it started listening.

// checkSync updates syncedAt from the nodes' status replies. Once the server is in sync, checkSync
// sets b.open so that subscriptions can be confirmed. It disconnects the subscribers if the server
// has been out of sync for lossTimeout, or cannot get back in sync.
func (b *Bus) checkSync() {
	for _, p := range b.peers.all {
		if p.status != nil && b.history.covers(p.status.Have...) {
			b.history.entries.merge(p.status.Entries...)
			p.syncedAt = p.statusAt
			p.gapAt = 0
			p.status = nil
			p.isUnheard = false
		}
		if p.isUnheard {
			b.waryUntil = b.now + staleTimeout
		}
	}
	quorum := b.quorum()
	syncedAt := b.syncedAt
	inSyncAt := func(at time.Duration) {
		// A node that has restarted may have acknowledged records that it has since lost. It is
		// counted only after the other nodes have confirmed that nothing from before its restart is
		// missing.
		reports := func(p *peer) bool { return p.syncedAt >= at && (!b.open || p.restartedAt <= b.syncedAt) }
		if b.peers.known && quorum > 0 && b.countNodes(reports) >= quorum {
			syncedAt = max(syncedAt, at)
		}
	}
	// Find the latest time at which the server was in sync with a quorum.
	inSyncAt(b.now)
	for _, p := range b.peers.all {
		inSyncAt(p.syncedAt)
	}
	b.syncedAt = syncedAt
	if b.syncedAt >= b.resumedAt {
		b.pausedFor = 0
	}

	switch {
	case !b.listening():
		b.open = false
	case !b.open && b.syncedAt >= max(b.listenSince, b.resumedAt) && b.knowsFirstEntries():
		b.open = true
		b.openFor = 0
		b.timedOut = false
		b.firstEntries.merge(b.appliedEntries()...)
		b.waryUntil = 0
		for _, p := range b.peers.all {
			p.isUnheard = p.positionsAt < b.listenSince
			if p.isUnheard {
				b.waryUntil = b.now + staleTimeout
				p.lagging = true // do not wait for it a second time, for the subscription's record
			}
		}
		b.forgetLostRecords()
	case !b.open:
		b.timedOut = b.timedOut || b.now-b.listenSince > lossTimeout
	case b.now-b.syncedAt > lossTimeout:
		b.timedOut = true
		b.handleLoss()
	case b.countNodes(func(p *peer) bool { return p.restartedAt <= b.syncedAt }) < quorum:
		// So many nodes have restarted that the rest cannot confirm anything, however long we wait.
		b.handleLoss()
	}
	if o := &b.outbox; o.isolated {
		o.isolated = b.countNodes(func(p *peer) bool { return p.heardAt > o.failedAt }) < b.majority()
	}
}

// knowsFirstEntries reports whether enough nodes have contributed to firstEntries. A quorum is not
// enough, because it may include neither a replica of some partition nor a node that remembers its
// messages. This rarely delays a subscription, whose confirmation waits for the same nodes.
func (b *Bus) knowsFirstEntries() bool {
	reported := func(p *peer) bool { return p.positionsAt >= b.listenSince }
	isAwaited := func(p *peer) bool {
		return !reported(p) && !p.failing && !p.lagging && b.now-b.listenSince < lagTimeout
	}
	reports := b.countNodes(reported)
	if reports < b.majority() || slices.ContainsFunc(b.peers.all, isAwaited) {
		return false
	}
	return reports == b.nodeCount() || b.isPastGrace(b.rememberedSince(reported))
}

// needsRemainingNodes reports whether so many nodes are unusable that this server would have to
// disconnect its subscribers if one more node stopped.
func (b *Bus) needsRemainingNodes() bool {
	usable := b.countNodes(func(p *peer) bool { return b.mayPull(p) && b.isPastGrace(p.bootedAt) })
	return b.needsAll() && usable < b.nodeCount() && usable <= b.majority()
}
