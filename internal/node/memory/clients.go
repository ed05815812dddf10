package memory

import (
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// limitDivisors determines the limit for each kind of client memory, which is the buffer limit
// (budget.Budget.Base) divided by the kind's divisor. The kinds are large replies, small replies,
// sessions, and changes to watched keys. For example, large replies may use a quarter of the buffer
// limit.
var limitDivisors = statemachine.Kept{
	statemachine.KeptLarge: 4, statemachine.KeptSmall: 32, statemachine.KeptSessions: 32, statemachine.KeptChanges: 16,
}

const (
	// pressureDivisor replaces the divisor for large replies while the server is rejecting requests
	// because it has run out of buffers.
	pressureDivisor = 32
	// pressureTicks is the number of calls to Tick for which pressureDivisor stays in effect. It
	// amounts to 6 s, because a reply cannot be discarded until it is 4 s old.
	pressureTicks = 60
)

// clientBytes is the equivalent of statemachine.Kept for concurrent use.
type clientBytes [len(statemachine.Kept{})]atomic.Int64

// ClientBudget tracks and limits the memory that all replicas on a node hold on behalf of clients:
// stored replies for retried requests, sessions, and changes to watched keys. This memory is
// charged to buffer-limit, on followers as well as leaders. Each replica reports its usage through
// a ClientAccount.
type ClientBudget struct {
	buffers  atomic.Pointer[budget.Budget] // if nil, nothing is counted or limited
	peers    *peers.States
	bytes    clientBytes
	acks     recentAcks
	replicas atomic.Int64 // number of partitions with a replica on this node
	partial  atomic.Bool  // set if some partitions have no replica on this node
	pressure atomic.Int32 // remaining ticks; see pressureTicks
}

// ChargeTo charges the node's client memory to b, and limits it to a fraction of b. Only the first
// call has an effect.
func (c *ClientBudget) ChargeTo(b *budget.Budget) { c.buffers.CompareAndSwap(nil, b) }

// StoredReplyBytes returns the memory that large and small stored replies use.
func (c *ClientBudget) StoredReplyBytes() int64 {
	return c.bytes[statemachine.KeptLarge].Load() + c.bytes[statemachine.KeptSmall].Load()
}

// FreeReplies temporarily lowers the limit for large replies, so that the partitions discard old
// ones. The server calls it when a request does not fit in the budget that was passed to ChargeTo.
// It reports whether this will free any memory within the next few seconds.
func (c *ClientBudget) FreeReplies() bool {
	b := c.buffers.Load()
	if b == nil || c.bytes[statemachine.KeptLarge].Load() < b.Base()/pressureDivisor {
		return false
	}
	c.pressure.Store(pressureTicks)
	return true
}

// Tick must be called before the first write, and every 100 ms after that. The arguments are the
// number of replicas on this node, which share the budget, and the total number of partitions.
func (c *ClientBudget) Tick(replicas, partitions int) {
	c.replicas.Store(int64(max(replicas, 1)))
	c.partial.Store(replicas < partitions)
	if c.pressure.Load() > 0 {
		c.pressure.Add(-1)
	}
}

// freeForLarge returns the number of bytes that are still available for large replies. The result
// may be negative.
//
// The last quarter of the limit is reserved for each session's oldest unacknowledged write, for
// which oldest is true. A client cannot acknowledge later writes until that one has completed, so
// making it wait for their replies to be freed would deadlock.
func (c *ClientBudget) freeForLarge(bufferLimit int64, oldest bool) int64 {
	limit := bufferLimit / limitDivisors[statemachine.KeptLarge]
	if c.pressure.Load() > 0 {
		limit = bufferLimit / pressureDivisor
	}
	if !oldest {
		limit -= limit / 4
	}
	return limit - c.bytes[statemachine.KeptLarge].Load()
}

// full reports whether the node has run out of memory for large replies.
func (c *ClientBudget) full() bool {
	if c.bytes[statemachine.KeptLarge].Load() == 0 { // usual, and cheaper than computing the limit
		return false
	}
	b := c.buffers.Load()
	return b != nil && c.freeForLarge(b.Base(), true) <= 0
}

// scarce reports whether half of this node's memory for large replies is in use, or another node
// has run out of it.
func (c *ClientBudget) scarce() bool {
	b := c.buffers.Load()
	return c.peers.AnyHasFlag(peers.RepliesFull) ||
		(b != nil && c.freeForLarge(b.Base(), false) <= c.bytes[statemachine.KeptLarge].Load())
}

// A ClientAccount tracks the client memory of one replica. All replicas of a partition must retain
// the same items, and a follower cannot reject an entry. The leader therefore computes a budget
// from its own account and writes it into each entry, and every replica follows that budget.
type ClientAccount struct {
	node  *ClientBudget
	group Group
	bytes clientBytes
}

// NewAccount returns an empty account for a partition.
func (c *ClientBudget) NewAccount(group Group) *ClientAccount {
	return &ClientAccount{node: c, group: group}
}

// Update records the replica's current usage. It must not be called concurrently for the same
// account.
func (a *ClientAccount) Update(kept statemachine.Kept) {
	b := a.node.buffers.Load()
	if b == nil {
		return
	}
	for kind, bytes := range kept {
		if delta := bytes - a.bytes[kind].Load(); delta != 0 {
			a.bytes[kind].Store(bytes)
			a.node.bytes[kind].Add(delta)
			b.Add(int(delta))
		}
	}
}

// Retains reports whether the replica holds any memory of the given kind, such as
// statemachine.KeptChanges.
func (a *ClientAccount) Retains(kind int) bool { return a.bytes[kind].Load() > 0 }

// aboveShare reports whether the replica has to stop accumulating memory of the given kind.
//
// Each replica's share is an equal part of the node's limit, and a replica may exceed its share as
// long as the node as a whole is below the limit. However, if partitions are placed on different
// sets of nodes, this node's total says little about its followers' totals. In that case, a replica
// is capped at twice its share.
func (a *ClientAccount) aboveShare(kind int, bufferLimit int64) bool {
	limit := bufferLimit / limitDivisors[kind]
	// extrapolated is what the node would hold if every replica held as much as this one.
	extrapolated := a.bytes[kind].Load() * a.node.replicas.Load()
	if extrapolated < limit {
		return false
	}
	return a.node.bytes[kind].Load() >= limit || (a.node.partial.Load() && extrapolated >= 2*limit)
}

// Budget returns the limits for the partition's next entry. session identifies the write's session,
// and is zero if there is none. The session's acknowledgement is recorded for TakeAcks.
func (a *ClientAccount) Budget(session command.Session) command.ReplyBudget {
	a.node.acks.record(session)
	return a.budget(session)
}

// budget is like Budget, but does not record the acknowledgement. A limit of command.BudgetExhausted
// means that the replica must not accumulate more replies of that size.
func (a *ClientAccount) budget(session command.Session) (r command.ReplyBudget) {
	b := a.node.buffers.Load()
	if b == nil {
		return r
	}
	limit := b.Base()
	r = command.ReplyBudget{
		Small: command.BudgetExhausted, Large: command.BudgetExhausted,
		FewerSessions: a.aboveShare(statemachine.KeptSessions, limit),
		NoMoreChanges: a.aboveShare(statemachine.KeptChanges, limit),
	}
	if !a.aboveShare(statemachine.KeptSmall, limit) {
		r.Small = a.withFairShare(statemachine.KeptSmall, limit/limitDivisors[statemachine.KeptSmall])
	}
	// Seq == Acked+1 identifies the session's oldest unacknowledged write.
	if free := a.node.freeForLarge(limit, session.Seq == session.Acked+1); free > 0 && !a.followerFull() {
		r.Large = a.withFairShare(statemachine.KeptLarge, free)
	}
	return r
}

// withFairShare returns the replica's current usage of the given kind plus its share of the free
// bytes. A single partition is never offered all of the free bytes, because entries that are still
// in flight may already have used an unknown part of them.
func (a *ClientAccount) withFairShare(kind int, free int64) int64 {
	return a.bytes[kind].Load() + free/a.node.replicas.Load() + 1
}

// followerFull reports whether another node that hosts a replica of the partition has run out of
// memory for large replies.
func (a *ClientAccount) followerFull() bool {
	states := a.node.peers
	return states.AnyHasFlag(peers.RepliesFull) &&
		slices.ContainsFunc(a.group.Replicas(), func(r raftgroup.Replica) bool {
			return states.HasFlag(r.Node, peers.RepliesFull)
		})
}

// SetBudget writes the current budget into entry, if the entry can add client memory. The entry's
// timestamp must already be set.
func (a *ClientAccount) SetBudget(entry []byte) {
	if !command.HasSessions(entry) && !command.HasReplyBudget(entry) && !a.Retains(statemachine.KeptChanges) {
		return
	}
	session, ok := command.EntrySession(entry)
	// Skip entries that merely forward an acknowledgement.
	if ok && session.Acked < session.Seq {
		a.node.acks.record(session)
	}
	command.SetReplyBudget(entry, a.budget(session))
}

// MustReclaim reports whether the replica is over its budget, so that proposing an entry would make
// it discard any replies or sessions that are old enough.
func (a *ClientAccount) MustReclaim() bool {
	r := a.budget(command.Session{})
	largeFull := r.Large == command.BudgetExhausted && a.Retains(statemachine.KeptLarge)
	return largeFull || r.Small == command.BudgetExhausted || r.FewerSessions
}
