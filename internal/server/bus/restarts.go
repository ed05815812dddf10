package bus

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps messages from being reordered or repeated when a node restarts and forgets the
// records that it has acknowledged. A majority then no longer knows every complete record. For
// example, nodes 1 and 2 complete message M, node 1 restarts, and node 2 becomes unreachable:
//
//	node 1: M, restart, nothing      node 2: M, unreachable      node 3: nothing
//
// A fence that nodes 1 and 3 acknowledge does not reveal M, so the next message could overtake it.
// And a server that opens with their help does not know that M is old, so it could deliver M to new
// subscribers when node 2 returns. Nodes therefore report when they restarted, which tells a server
// how far back the memory of a set of nodes reaches. See "Restarts" in the package comment.

const (
	// restartGrace is how long after a restart the nodes' memory is too short to rely on. Afterward, every
	// server that is missing a forgotten record has been out of sync for staleTimeout, even if its clock
	// is slower than ours.
	restartGrace = staleTimeout * 5 / 4
	// clockTolerance is how far a leader's clock may be ahead. A node whose clock is further from the
	// majority does not lead.
	clockTolerance = time.Second
)

// reportUptime tells the sender of a request when this node restarted. A standalone node has no other
// nodes that could remember more.
func (b *Bus) reportUptime(request, reply *wire.Exchange) {
	if request.Flags&wire.ExchangeUptime != 0 && b.o.Restarted && !b.o.Standalone {
		reply.Flags |= wire.ExchangeRestarted
		reply.UptimeMs = uint64(b.lastTick.Sub(b.startedAt).Milliseconds())
	}
}

// noteRestart updates what this server knows about p's process from one of its replies.
func (b *Bus) noteRestart(p *peer, reply *wire.Exchange) {
	// The server ID is chosen at startup, so a different ID means that the node has restarted.
	isNewProcess := p.server != reply.Server
	wasKnown := p.server != 0
	p.server = reply.Server
	if isNewProcess {
		p.bootedAt = time.Time{}
	}
	// A reply may have been delayed, so the earliest estimate is the best one.
	bootedAt := b.lastTick.Add(-time.Duration(reply.UptimeMs) * time.Millisecond)
	if reply.Flags&wire.ExchangeRestarted != 0 && (p.bootedAt.IsZero() || bootedAt.Before(p.bootedAt)) {
		p.bootedAt = bootedAt
	}
	if !isNewProcess {
		return
	}
	p.status = nil
	// The records that the node has lost predate all future subscribers, so they matter only to a
	// server that is already open.
	if b.open && (wasKnown || b.lastTick.Sub(p.bootedAt) < b.openFor) {
		p.restartedAt = b.now
		b.activate() // ask the other nodes before the next one restarts
	}
	if b.isSendingChunkFromBefore(p.bootedAt) {
		b.fail()
	}
}

// isSendingChunkFromBefore reports whether the outbox holds a chunk that has been waiting since before a
// restart, and for so long that another replica may have sent it instead. Such a chunk must return to
// its queue, so that a new fence can tell whether it may have been forgotten.
func (b *Bus) isSendingChunkFromBefore(restart time.Time) bool {
	isOverdue := func(c *chunk) bool {
		return !c.inherited && c.appliedAt.Before(restart) && b.lastTick.Sub(c.appliedAt) > staleTimeout
	}
	for _, q := range b.queues.byPartition {
		if slices.ContainsFunc(q.chunks[:q.sent], isOverdue) {
			return true
		}
	}
	return false
}

// rememberedSince returns the time since which the nodes that satisfy a condition, together with this
// node, remember every complete record. That is how long a quorum of them has been running. It returns
// the zero time if they have forgotten nothing.
func (b *Bus) rememberedSince(cond func(*peer) bool) time.Time {
	var boots []time.Time
	for _, p := range b.peers.all {
		if cond(p) {
			boots = append(boots, p.bootedAt)
		}
	}
	if b.peers.isMember {
		var own time.Time
		if b.o.Restarted {
			own = b.startedAt
		}
		boots = append(boots, own)
	}
	quorum := min(b.quorum(), len(boots))
	if quorum == 0 || b.nodeCount() == 1 {
		return time.Time{}
	}
	slices.SortFunc(boots, time.Time.Compare)
	return boots[quorum-1]
}

func (b *Bus) isPastGrace(restart time.Time) bool { return b.lastTick.Sub(restart) >= restartGrace }

// finishFence is called when enough nodes have acknowledged a fence. It returns false if the fence must
// wait, because they have restarted so recently that some server may consider itself in sync although
// it is missing a record that they have forgotten.
func (b *Bus) finishFence(r *outgoing) bool {
	acked := func(p *peer) bool { return p.acked >= r.Seq }
	since := b.rememberedSince(acked)
	if !b.isPastGrace(since) {
		return false
	}
	b.outbox.fenceMemory = since
	// No subscriber waits for a record for longer than retireAge.
	if b.countNodes(acked) < b.nodeCount() && b.lastTick.Sub(since) < retireAge {
		b.outbox.mayOvertake = true
	}
	return true
}

// mayBeForgotten reports whether c is so old that another replica may have sent it without the knowledge
// of the nodes that acknowledged the last fence.
func (b *Bus) mayBeForgotten(c *chunk) bool {
	since := b.outbox.fenceMemory
	// If this node restarted along with the others, the chunks from before then are inherited anyway.
	// Allowing for a wrong clock would only discard the first messages after the restart.
	if since.Sub(b.startedAt) > restartGrace {
		since = since.Add(clockTolerance)
	}
	return c.createdAt.Before(since)
}

// flagIfDelayed marks a pulled record that its source may have held for a long time, so that the servers
// that pull it from this node do not mistake it for a new one.
func (b *Bus) flagIfDelayed(r *wire.Record, from *peer) {
	if b.now-from.syncedAt > staleTimeout {
		r.Flags |= wire.RecordMayBeOld
	}
}

// isEarlier reports whether r is known to predate this server's subscribers.
func (b *Bus) isEarlier(r *wire.Record) bool { return r.Seq <= b.earlierRecords[r.Stream] }

// mayBeOld reports whether a pulled record has messages that may predate this server's subscribers. They
// may just as well be owed to the subscribers, so they can be neither delivered nor dropped silently.
func (b *Bus) mayBeOld(r *wire.Record, from *peer) bool {
	if !b.open || len(r.Messages) == 0 || b.history.covers(r.Position) || b.isEarlier(r) {
		return false
	}
	return from.isUnheard || (r.Flags&wire.RecordMayBeOld != 0 && b.now < b.waryUntil)
}
