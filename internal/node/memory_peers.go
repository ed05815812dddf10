package node

import (
	"math/bits"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A node above its limit asks the leaders to evict a step: 2^n / stepsPerData of the data that they share
// with it, with n in the upper four bits of the flags.
const (
	stepsPerData = 128
	stepShift    = 4
	largestStep  = 5 // n for a quarter

	// n also shows how full the node is.
	laggingStep  = 1 // the data is at least 16/15 of the limit
	overfullStep = 3 // 4/3
)

// memoryFlags returns the state of this node's memory, for a frame of leaders.
func (l *memoryLimit) memoryFlags() (flags byte) {
	if l.memory.UnderPressure() || l.farOver() && l.evictor.enabled() {
		flags = leadersStrained
	}
	if !l.over() {
		return flags
	}
	data := max(l.memory.Data(), 1)
	steps := max((data-l.memory.Limit())*stepsPerData/data/4, 1) // a quarter of the excess
	n := bits.Len64(uint64(steps)) - 1
	return flags | leadersOverMemory | byte(n)<<stepShift
}

// evictionStep returns how many bytes of shared data the leader should evict for a peer above its limit.
func (s *peerStates) evictionStep(node ring.NodeID, data int64) int64 {
	return data << s.step(node) / stepsPerData
}

// step returns n from the flags of a peer.
func (s *peerStates) step(node ring.NodeID) byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(byte(s.flags[node])>>stepShift, largestStep)
}

// flagsTravelMs is the time that the peers get to report their memory after a limit was raised.
const flagsTravelMs = 500

// limitRaised records that this node's memory limit was raised. CONFIG SET at a client port raises it on
// all nodes at once, and the client's next write may arrive before the peers' new flags.
func (s *peerStates) limitRaised() { s.outdatedUntil.Store(s.steadyMs() + flagsTravelMs) }

// memoryFlagsOutdated reports whether the peers' flags may still be about a lower limit.
func (s *peerStates) memoryFlagsOutdated() bool { return s.steadyMs() < s.outdatedUntil.Load() }

// logBytes returns how much of their logs all groups may keep in memory for slow followers:
// maxBytes, but no more than an eighth of the memory limit. A follower that lags further gets a snapshot.
func (l *memoryLimit) logBytes(maxBytes int64) int64 {
	const minBytes = 4 << 20
	if limit := l.memory.Limit(); limit > 0 {
		return min(maxBytes, max(limit/8, minBytes))
	}
	return maxBytes
}

// broadcastOwnState informs the peers when the state of this node's memory or scripts changes. The
// worker calls it in each turn.
func (c *cluster) broadcastOwnState() {
	c.loop.Host().SetTotalKeepBytes(c.limit.logBytes(c.worker.n.opts.keepTotal()))
	flags, noReplyRoom := c.limit.memoryFlags(), c.worker.n.clientMemory.full()
	overdue := c.overdueScripts.Load() > 0
	if flags == c.memoryState && noReplyRoom == c.noReplyRoom && overdue == c.scriptOverdue {
		return
	}
	c.memoryState, c.noReplyRoom = flags, noReplyRoom
	c.scriptOverdue = overdue
	c.broadcastLeaders()
	c.evictor.notify()
}

// OverMemoryLimitIn is OverMemoryLimit for all replicas of p. If p is nil, or another node leads it,
// only this node counts.
//
// A caller that builds a command.Commit must decide with it whether a script or transaction may add
// data. Submit cannot: the entry does not show whether a script has the flag allow-oom.
func (n *Node) OverMemoryLimitIn(p *Partition) bool {
	if n.OverMemoryLimit() {
		return true
	}
	if p == nil || p.mode.Load() != modeRaft || !n.cluster.peers.anyHasFlag(leadersOverMemory) || !p.reading.Leads() {
		return false
	}
	return n.requests.peersLimit(p, false) == ErrMemoryLimit
}

// PeersLackMemoryFor reports whether another node with a replica of a partition has reported that its
// memory is full. A node without a replica can then refuse a write before the leader does.
func (n *Node) PeersLackMemoryFor(partition int) bool {
	c := n.cluster
	if c == nil || !c.peers.anyHasFlag(leadersOverMemory) || c.peers.memoryFlagsOutdated() || c.evictor.enabled() {
		return false
	}
	view := c.meta.view.Load()
	if view == nil || partition >= len(view.Placements) {
		return false
	}
	for _, r := range view.Placements[partition].Target {
		if c.peers.hasFlag(r.Node, leadersOverMemory) && !c.peers.silent(r.Node) {
			return true
		}
	}
	return false
}

// peersAdmit returns an error if another node with a copy of p has no memory for a write.
func (r *raftRequests) peersAdmit(p *Partition, entry []byte) error {
	if !r.peers.anyHasFlag(leadersOverMemory|leadersStrained) || !p.commands.Grows(entry) {
		return nil
	}
	return r.peersLimit(p, p.commands.IsCommit(entry))
}

// peersLimit returns ErrMemoryLimit or wal.ErrBusy if the other replicas of p cannot take more data. A
// write that has passed OverMemoryLimitIn, or is exempt from it, is admitted: it may exceed their limits
// by a third.
func (r *raftRequests) peersLimit(p *Partition, admitted bool) (err error) {
	if r.peers.memoryFlagsOutdated() {
		return nil
	}
	evicts := r.evictor.makesRoom()
	for _, other := range p.reading.Configuration().Replicas() {
		silent := r.peers.silent(other.Node)
		full := r.peers.hasFlag(other.Node, leadersOverMemory) && !evicts
		step := r.peers.step(other.Node)
		switch {
		case silent && r.evictor.enabled(): // nothing is evicted for a dead node: see evictor.peerShortage
		case full && (!admitted || step >= overfullStep && !r.limit.belowMinimum()):
			r.limit.refused.Add(1)
			return ErrMemoryLimit
		case silent:
		case full && r.evictor.enabled(): // nothing can be evicted, so waiting would not help
		case r.peers.hasFlag(other.Node, leadersStrained), evicts && step >= laggingStep:
			err = wal.ErrBusy
		}
	}
	return err
}

// reservation is the memory that a proposed entry will need. Without reservations, a pipeline could
// propose any number of writes before the first one is applied and counted.
type reservation struct {
	active             bool  // false: there is no memory limit
	proposed, computed int64 // bytes; see memoryLimit
	stamp              int64 // of the entry
	at                 int64 // Node.Now of the proposal
}

// reservations is the queue of one partition, in the order of the proposals. Guarded by
// Partition.proposing.
type reservations struct {
	queue []reservation
	first int          // index of the oldest reservation in queue
	bytes int64        // sum of all reservations
	count atomic.Int32 // may be read without the lock
}

// endReservations calls end with the lock of p.reserved, if there are reservations.
func (p *Partition) endReservations(end func()) {
	if p.reserved.count.Load() == 0 {
		return
	}
	p.proposing.Lock()
	defer p.proposing.Unlock()
	end()
}

// reservedForMs is when a reservation ends although no entry was applied: its proposal is probably lost.
const reservedForMs = 10_000

func (q *reservations) add(l *memoryLimit, r reservation) {
	if !r.active {
		return
	}
	if q.first > len(q.queue)/2 {
		q.queue, q.first = q.queue[:copy(q.queue, q.queue[q.first:])], 0
	}
	q.queue = append(q.queue, r)
	q.account(l, &r, 1)
}

func (q *reservations) account(l *memoryLimit, r *reservation, sign int64) {
	q.count.Add(int32(sign))
	q.bytes += sign * (r.proposed + r.computed)
	l.proposed.Add(sign * r.proposed)
	if r.computed != 0 {
		l.computed.Add(sign * r.computed)
	}
}

// endWhile ends the first reservations, as long as ended returns true.
func (q *reservations) endWhile(l *memoryLimit, ended func(r *reservation) bool) {
	for ; q.first < len(q.queue) && ended(&q.queue[q.first]); q.first++ {
		q.account(l, &q.queue[q.first], -1)
	}
}

// applied ends the reservation of an entry, and those of earlier proposals that were lost.
func (q *reservations) applied(l *memoryLimit, entry []byte) {
	if q.first == len(q.queue) || len(entry) < command.HeaderBytes {
		return
	}
	stamp, found := command.Timestamp(entry), false
	q.endWhile(l, func(r *reservation) bool {
		if found || r.stamp > stamp {
			return false
		}
		found = r.stamp == stamp
		return true
	})
}

// expire ends the reservations whose entries will probably not be applied.
func (q *reservations) expire(l *memoryLimit, now int64, leads bool) {
	q.endWhile(l, func(r *reservation) bool { return !leads || r.at < now-reservedForMs || r.at > now })
}
