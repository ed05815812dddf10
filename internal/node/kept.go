package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Replicas keep memory for clients: replies for retries, sessions, and the changes of watched keys.
// This file charges it to buffer-limit, on leaders and followers. A follower cannot refuse an entry,
// so the leader limits this memory with a command.Room in the entry. See docs/decisions/0048.

// The limit of each kind is buffer-limit divided by these numbers.
var keptDivisors = replica.Kept{
	replica.KeptLarge: 4, replica.KeptSmall: 32, replica.KeptSessions: 32, replica.KeptChanges: 16,
}

const (
	// pressedDivisor replaces that of large replies while requests find no room in the budget.
	pressedDivisor = 32
	// pressedRounds is how long that lasts, in rounds of the sweeper. Replies are protected for 4 s.
	pressedRounds = int32(6 * time.Second / sweepEvery)
	// reclaimEvery is the interval of the entries that let a group without room drop old replies.
	reclaimEvery = 250 * time.Millisecond
)

// keptBytes is a replica.Kept that is safe for concurrent use.
type keptBytes [len(replica.Kept{})]atomic.Int64

// keptMemory is the memory that all replicas of a node keep for clients.
type keptMemory struct {
	budget   atomic.Pointer[budget.Budget] // nil: nothing is counted or limited
	peers    atomic.Pointer[peerStates]    // nil: the node cannot have peers
	bytes    keptBytes
	acks     recentAcks
	replicas atomic.Int64 // of partitions, on this node
	partial  atomic.Bool  // some partitions have no replica here
	pressed  atomic.Int32 // remaining rounds: see pressedRounds
}

// ChargeTo charges the memory that the node keeps for clients to b, and limits it to a part of b.
// Only the first call has an effect.
func (n *Node) ChargeTo(b *budget.Budget) {
	n.kept.countReplicas(n.present())
	n.kept.budget.CompareAndSwap(nil, b)
}

// FreeReplies lets the groups drop old replies, because a request has found no room in the budget of
// ChargeTo. It reports whether that will free memory within seconds.
func (n *Node) FreeReplies() bool {
	k := &n.kept
	b := k.budget.Load()
	if b == nil || k.bytes[replica.KeptLarge].Load() < b.Limit()/pressedDivisor {
		return false
	}
	k.pressed.Store(pressedRounds)
	return true
}

// round is called in each round of the sweeper.
func (k *keptMemory) round(all []*Partition) {
	k.countReplicas(all)
	if k.pressed.Load() > 0 {
		k.pressed.Add(-1)
	}
}

func (k *keptMemory) countReplicas(all []*Partition) {
	here := 0
	for _, p := range all {
		if p.mode.Load() != modeAbsent {
			here++
		}
	}
	k.replicas.Store(int64(max(here, 1)))
	k.partial.Store(here < len(all))
}

// freeForLarge returns how many bytes of large replies the node can still store. It can be negative.
// The last quarter is for the oldest write of each session: a client cannot acknowledge later writes
// before that one, so it must not wait for their room.
func (k *keptMemory) freeForLarge(bufferLimit int64, oldest bool) int64 {
	limit := bufferLimit / keptDivisors[replica.KeptLarge]
	if k.pressed.Load() > 0 {
		limit = bufferLimit / pressedDivisor
	}
	if !oldest {
		limit -= limit / 4
	}
	return limit - k.bytes[replica.KeptLarge].Load()
}

// full reports whether the node has no room for large replies.
func (k *keptMemory) full() bool {
	b := k.budget.Load()
	return b != nil && k.freeForLarge(b.Limit(), true) <= 0
}

// scarce reports whether half of the room for large replies is used, or another node has none.
func (k *keptMemory) scarce() bool {
	b, peers := k.budget.Load(), k.peers.Load()
	if peers != nil && peers.any(repliesFull) {
		return true
	}
	return b != nil && k.freeForLarge(b.Limit(), false) <= k.bytes[replica.KeptLarge].Load()
}

// countKept updates the counters and the budget after the group has changed. p.mu is held.
func (p *Partition) countKept() {
	b := p.allKept.budget.Load()
	if b == nil {
		return
	}
	for kind, bytes := range p.group.Kept() {
		if more := bytes - p.kept[kind].Load(); more != 0 {
			p.kept[kind].Store(bytes)
			p.allKept.bytes[kind].Add(more)
			b.Add(int(more))
		}
	}
}

// aboveShare reports whether p must not keep more of a kind. A partition may exceed its share of the
// limit while the node is below the limit. But if partitions have different sets of nodes, this node
// does not know the totals of its followers. Then twice the share is the most.
func (p *Partition) aboveShare(kind int, bufferLimit int64) bool {
	k, own := p.allKept, p.kept[kind].Load()
	limit, shares := bufferLimit/keptDivisors[kind], own*k.replicas.Load()
	return shares >= limit && (k.bytes[kind].Load() >= limit || k.partial.Load() && shares >= 2*limit)
}

// room returns the limits for the next entry of p. Entries that are not applied yet have used an
// unknown part of the free room. So each partition gets only its share of it at a time.
// id is the session of the write, or zero.
func (p *Partition) room(id command.Session) (r command.Room) {
	k := p.allKept
	b := k.budget.Load()
	if b == nil {
		return r
	}
	limit, replicas := b.Limit(), k.replicas.Load()
	r = command.Room{
		Small: command.NoRoom, Large: command.NoRoom,
		FewerSessions: p.aboveShare(replica.KeptSessions, limit),
		NoMoreChanges: p.aboveShare(replica.KeptChanges, limit),
	}
	if !p.aboveShare(replica.KeptSmall, limit) {
		r.Small = p.kept[replica.KeptSmall].Load() + limit/keptDivisors[replica.KeptSmall]/replicas + 1
	}
	if free := k.freeForLarge(limit, id.Seq == id.Acked+1); free > 0 && !p.followerFull() {
		r.Large = p.kept[replica.KeptLarge].Load() + free/replicas + 1
	}
	return r
}

// followerFull reports whether another node with a replica of p has no room for large replies.
func (p *Partition) followerFull() bool {
	peers := p.allKept.peers.Load()
	if peers == nil || !peers.any(repliesFull) || p.mode.Load() != modeRaft {
		return false
	}
	for _, other := range p.view.Configuration().Replicas() {
		if peers.is(other.Node, repliesFull) && !peers.silent(other.Node) {
			return true
		}
	}
	return false
}

// needsRoom reports whether a stamped entry of p can add memory that the room limits.
func (p *Partition) needsRoom(entry []byte) bool {
	return command.KeepsReplies(entry) || p.kept[replica.KeptChanges].Load() > 0
}

// setRoom completes a stamped entry of p with its room.
func (p *Partition) setRoom(entry []byte) {
	id, ok := command.EntrySession(entry)
	if ok && id.Acked < id.Seq { // not an entry of passAcks
		p.allKept.acks.note(id)
	}
	command.SetRoom(entry, p.room(id))
}

// mustReclaim reports whether an entry would let p drop replies or sessions, if they are old enough.
func (p *Partition) mustReclaim() bool {
	r := p.room(command.Session{})
	noLarge := r.Large == command.NoRoom && p.kept[replica.KeptLarge].Load() > 0
	return noLarge || r.Small == command.NoRoom || r.FewerSessions
}
