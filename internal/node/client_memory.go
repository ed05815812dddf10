package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Replicas keep memory for clients: replies for retries, sessions, and the changes of watched keys.
// This file charges it to buffer-limit, on leaders and followers. A follower cannot refuse an entry,
// so the leader limits this memory with a command.ReplyBudget in the entry. See docs/decisions/0048.

// The limit of each kind is buffer-limit divided by these numbers.
var limitDivisors = statemachine.Kept{
	statemachine.KeptLarge: 4, statemachine.KeptSmall: 32, statemachine.KeptSessions: 32, statemachine.KeptChanges: 16,
}

const (
	// pressureDivisor replaces the divisor of large replies while the budget refuses requests.
	pressureDivisor = 32
	// pressureRounds is how long pressureDivisor applies, in rounds of the sweeper. Replies are
	// protected for 4 s.
	pressureRounds = int32(6 * time.Second / sweepEvery)
	// reclaimEvery is the interval of the entries that let a group without room drop old replies.
	reclaimEvery = 250 * time.Millisecond
)

// clientBytes is a statemachine.Kept that is safe for concurrent use.
type clientBytes [len(statemachine.Kept{})]atomic.Int64

// clientMemory is the memory that all replicas of a node keep for clients.
type clientMemory struct {
	budget   atomic.Pointer[budget.Budget] // nil: nothing is counted or limited
	peers    atomic.Pointer[peerStates]    // nil: the node cannot have peers
	bytes    clientBytes
	acks     recentAcks
	replicas atomic.Int64 // number of partitions with a replica on this node
	partial  atomic.Bool  // some partitions have no replica here
	pressure atomic.Int32 // remaining rounds: see pressureRounds
}

// ChargeTo charges the memory that the node keeps for clients to b, and limits it to a part of b.
// Only the first call has an effect.
func (n *Node) ChargeTo(b *budget.Budget) {
	all := n.present()
	here := 0
	for _, p := range all {
		if p.mode.Load() != modeAbsent {
			here++
		}
	}
	n.clientMemory.setReplicas(here, len(all))
	n.clientMemory.budget.CompareAndSwap(nil, b)
}

// FreeReplies lets the groups drop old replies, because a request has found no room in the budget of
// ChargeTo. It reports whether that will free memory within seconds.
func (n *Node) FreeReplies() bool {
	k := &n.clientMemory
	b := k.budget.Load()
	if b == nil || k.bytes[statemachine.KeptLarge].Load() < b.Limit()/pressureDivisor {
		return false
	}
	k.pressure.Store(pressureRounds)
	return true
}

// round is called in each round of the sweeper.
func (k *clientMemory) round(replicas, partitions int) {
	k.setReplicas(replicas, partitions)
	if k.pressure.Load() > 0 {
		k.pressure.Add(-1)
	}
}

func (k *clientMemory) setReplicas(replicas, partitions int) {
	k.replicas.Store(int64(max(replicas, 1)))
	k.partial.Store(replicas < partitions)
}

// freeForLarge returns how many bytes of large replies the node can still store. It can be negative.
// The last quarter is for the oldest write of each session: a client cannot acknowledge later writes
// before that one, so it must not wait for their room.
func (k *clientMemory) freeForLarge(bufferLimit int64, oldest bool) int64 {
	limit := bufferLimit / limitDivisors[statemachine.KeptLarge]
	if k.pressure.Load() > 0 {
		limit = bufferLimit / pressureDivisor
	}
	if !oldest {
		limit -= limit / 4
	}
	return limit - k.bytes[statemachine.KeptLarge].Load()
}

// full reports whether the node has no room for large replies.
func (k *clientMemory) full() bool {
	b := k.budget.Load()
	return b != nil && k.freeForLarge(b.Limit(), true) <= 0
}

// scarce reports whether half of the room for large replies is used, or another node has none.
func (k *clientMemory) scarce() bool {
	b, peers := k.budget.Load(), k.peers.Load()
	if peers != nil && peers.anyHasFlag(repliesFull) {
		return true
	}
	return b != nil && k.freeForLarge(b.Limit(), false) <= k.bytes[statemachine.KeptLarge].Load()
}

// countClientBytes updates the counters and the budget after the group has changed. p.mu is held.
func (p *Partition) countClientBytes() {
	b := p.nodeClientMemory.budget.Load()
	if b == nil {
		return
	}
	for kind, bytes := range p.group.Kept() {
		if more := bytes - p.clientBytes[kind].Load(); more != 0 {
			p.clientBytes[kind].Store(bytes)
			p.nodeClientMemory.bytes[kind].Add(more)
			b.Add(int(more))
		}
	}
}

// aboveShare reports whether p must not keep more memory of a kind. A partition may exceed its
// share of the limit while the node is below the limit. But if partitions have different sets of
// nodes, this node does not know the totals of its followers. Then the maximum is twice the share.
func (p *Partition) aboveShare(kind int, bufferLimit int64) bool {
	k, own := p.nodeClientMemory, p.clientBytes[kind].Load()
	limit, shares := bufferLimit/limitDivisors[kind], own*k.replicas.Load()
	return shares >= limit && (k.bytes[kind].Load() >= limit || k.partial.Load() && shares >= 2*limit)
}

// room returns the limits for the next entry of p. Entries that are not applied yet have used an
// unknown part of the free room. So each partition gets only its share of it at a time.
// id is the session of the write, or zero.
func (p *Partition) room(id command.Session) (r command.ReplyBudget) {
	k := p.nodeClientMemory
	b := k.budget.Load()
	if b == nil {
		return r
	}
	limit, replicas := b.Limit(), k.replicas.Load()
	r = command.ReplyBudget{
		Small: command.NoReplyBudget, Large: command.NoReplyBudget,
		FewerSessions: p.aboveShare(statemachine.KeptSessions, limit),
		NoMoreChanges: p.aboveShare(statemachine.KeptChanges, limit),
	}
	if !p.aboveShare(statemachine.KeptSmall, limit) {
		r.Small = p.clientBytes[statemachine.KeptSmall].Load() + limit/limitDivisors[statemachine.KeptSmall]/replicas + 1
	}
	if free := k.freeForLarge(limit, id.Seq == id.Acked+1); free > 0 && !p.followerFull() {
		r.Large = p.clientBytes[statemachine.KeptLarge].Load() + free/replicas + 1
	}
	return r
}

// followerFull reports whether another node with a replica of p has no room for large replies.
func (p *Partition) followerFull() bool {
	peers := p.nodeClientMemory.peers.Load()
	if peers == nil || !peers.anyHasFlag(repliesFull) || p.mode.Load() != modeRaft {
		return false
	}
	for _, other := range p.reading.Configuration().Replicas() {
		if peers.hasFlag(other.Node, repliesFull) && !peers.silent(other.Node) {
			return true
		}
	}
	return false
}

// needsRoom reports whether a stamped entry of p can add memory that the room limits.
func (p *Partition) needsRoom(entry []byte) bool {
	return command.HasSessions(entry) || command.HasReplyBudget(entry) || p.HasWatches()
}

// HasWatches reports whether p records the changes of some keys for clients.
func (p *Partition) HasWatches() bool { return p.clientBytes[statemachine.KeptChanges].Load() > 0 }

// setRoom completes a stamped entry of p with its room.
func (p *Partition) setRoom(entry []byte) {
	id, ok := command.EntrySession(entry)
	if ok && id.Acked < id.Seq { // not an entry of forwardAcks
		p.nodeClientMemory.acks.record(id)
	}
	command.SetReplyBudget(entry, p.room(id))
}

// mustReclaim reports whether an entry would let p drop replies or sessions, if they are old enough.
func (p *Partition) mustReclaim() bool {
	r := p.room(command.Session{})
	noLarge := r.Large == command.NoReplyBudget && p.clientBytes[statemachine.KeptLarge].Load() > 0
	return noLarge || r.Small == command.NoReplyBudget || r.FewerSessions
}
