package bus

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file fetches the records that a server has missed, which is also how a router receives all of
// its messages. It decides when pulled records are safe to deliver, and what to do if a node has
// already discarded them. See "Repair and loss" in the package comment.

// A pullReply is a node's reply to a pull.
type pullReply struct {
	*wire.Exchange
	from        *peer
	filterEpoch int // peer.filterEpoch when the request was sent
	receivedAt  time.Duration
}

// pullNow makes this server ask the nodes for its missing records, without waiting for the pushes
// that may be in transit. A sick node's push can reach one node long before another, whose publishers
// would otherwise have to wait for it as a dependency.
func (b *Bus) pullNow() {
	b.syncWantedAt = b.now
	b.activate()
}

// mayPull reports whether p is a usable source of records. A node that has restarted may have lost
// messages that precede the ones that it has now, so the other nodes must first confirm that this
// server has not missed any. A pull from an unheard node may cause a loss (see Bus.mayBeOld), so the
// other nodes get staleTimeout to supply its records.
func (b *Bus) mayPull(p *peer) bool {
	isLastResort := p.status != nil && b.now-p.statusReceivedAt > staleTimeout
	isDoubtful := p.restartedAt > b.syncedAt || (p.isUnheard && !isLastResort)
	return !p.failing && !(b.needsAll() && isDoubtful)
}

// poll sends p a heartbeat or a pull for missing records, depending on flags.
func (b *Bus) poll(p *peer, flags uint64) {
	p.polling = true
	p.polledAt = b.now
	b.pull(p, flags, func() {
		p.polling = false
		if flags == wire.ExchangePull {
			b.peers.repairAt = 0
		}
	})
}

// startLongPoll starts the long poll through which a router receives its messages.
func (b *Bus) startLongPoll() {
	ps := &b.peers
	usable := func(p *peer) bool { return b.mayPull(p) && p.gapAt == 0 }
	healthy := func(p *peer) bool { return usable(p) && !b.isSick(p) }
	suitable := usable
	if slices.ContainsFunc(ps.all, healthy) {
		suitable = healthy
	}
	for range ps.all {
		p := ps.all[(ps.home+int(b.server>>48))%len(ps.all)] // spread routers across nodes
		if !suitable(p) {
			ps.home++
			continue
		}
		ps.longPolling = true
		b.pull(p, wire.ExchangePull|wire.ExchangeWait, func() { ps.longPolling = false })
		return
	}
}

// pull sends p a request that carries no records, calls done when the request has finished, and
// delivers any records in the reply.
func (b *Bus) pull(p *peer, flags uint64, done func()) {
	request := wire.Exchange{Flags: flags}
	if flags&wire.ExchangePull != 0 {
		request.Have = append(b.deliveredPositions(), b.history.retiredPositions(p.have)...)
	}
	if b.o.Router {
		request.Flags |= wire.ExchangeFilter
	}
	epoch := p.filterEpoch
	b.request(p, &request, 0, func(reply *wire.Exchange) {
		done()
		if reply == nil {
			return
		}
		r := &pullReply{Exchange: reply, from: p, filterEpoch: epoch, receivedAt: b.now}
		if b.mayDeliver(r) {
			b.deliverPulled(r)
		} else if b.peers.held == nil {
			b.peers.held = r
		}
	})
}

// mayDeliver reports whether the records in r are safe to deliver. A server that may have a gap must
// pull to get back in sync, but cannot rely on a single node. That node may have been lagging while
// a majority confirmed a message and then restarted, in which case its later records do not depend
// on the lost message. The server therefore waits until a quorum of the nodes is known to have kept
// running until the reply arrived. If a sender has warned that its record may lack a dependency, even a
// single restart matters, so all nodes must have kept running.
func (b *Bus) mayDeliver(r *pullReply) bool {
	keptRunning := func(p *peer) bool {
		return p.restartedAt <= b.syncedAt && (p == r.from || p.aliveAt >= r.receivedAt)
	}
	if len(r.Records) == 0 || !b.mayHaveGap() {
		return true
	}
	needed := b.quorum()
	if slices.ContainsFunc(r.Records, func(r wire.Record) bool { return r.Flags&wire.RecordMayOvertake != 0 }) {
		needed = b.nodeCount()
	}
	return b.countNodes(keptRunning) >= needed
}

// releaseHeld delivers the held reply once that is safe. The wait ends after lossTimeout at the
// latest, because a server that has disconnected its subscribers need not avoid gaps.
func (b *Bus) releaseHeld() {
	if r := b.peers.held; r != nil && b.mayDeliver(r) {
		b.peers.held = nil
		b.deliverPulled(r)
	}
}

// deliverPulled delivers the records in r, and handles a gap if r reports one.
func (b *Bus) deliverPulled(r *pullReply) {
	// If the epoch has changed, the node may have filtered its reply using outdated subscriptions.
	if r.filterEpoch != r.from.filterEpoch || !b.mayPull(r.from) {
		return
	}
	for i := range r.Records {
		record := &r.Records[i]
		if b.mayBeOld(record, r.from) {
			b.handleLoss()
		}
		b.flagIfDelayed(record, r.from)
		// A server that is still catching up for its first subscriber must not deliver old messages
		// to it.
		b.accept(record, !b.open)
	}
	for _, position := range r.Through {
		b.advance(position)
	}
	if r.Flags&wire.ExchangeGap != 0 {
		b.handleGap(r.from, r.Exchange)
	} else if b.o.Router && !b.open {
		b.skipTo(r.Exchange) // a router does not retain records for others, so it need not fetch them
	}
}

// handleGap is called when p has discarded records that this server asked for. Unless there is a
// reason to wait, it skips them and disconnects the subscribers.
func (b *Bus) handleGap(p *peer, reply *wire.Exchange) {
	p.gapAt = cmp.Or(p.gapAt, b.now)
	if b.history.covers(reply.Have...) || b.canWait(p) {
		return
	}
	if b.needsAll() {
		b.handleLoss()
	}
	b.skipTo(reply)
}

// canWait reports whether this server should keep looking for the records that p has discarded.
func (b *Bus) canWait(p *peer) bool {
	if !b.needsAll() && !b.tables.anyPulling(b.now) {
		return false // nobody needs them
	}
	// The records may be in transit, or another node may still have them.
	mayHaveThem := func(other *peer) bool { return other.status != nil && other.gapAt == 0 && b.mayPull(other) }
	mayArrive := b.now-p.gapAt < staleTimeout || slices.ContainsFunc(b.peers.all, mayHaveThem)
	// Records that never reached a majority are not owed to anyone. They are harmless as long as
	// this server stays in sync and no new record depends on them.
	harmless := b.now-b.syncedAt < staleTimeout && b.now-b.rejectedAt > staleTimeout
	return mayArrive || harmless
}

// skipEarlier skips the positions that a node had reached before this server became open, since
// they predate all of its subscribers. It allows for clocks that run at different speeds.
func (b *Bus) skipEarlier(positions []wire.Position) {
	for _, p := range positions {
		if b.open && time.Duration(p.Age)*time.Second > b.openFor*3/2 {
			b.skip(p)
		}
	}
}
