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

// The limit of each kind of memory is budget.Budget.Base divided by these numbers.
var limitDivisors = statemachine.Kept{
	statemachine.KeptLarge: 4, statemachine.KeptSmall: 32, statemachine.KeptSessions: 32, statemachine.KeptChanges: 16,
}

const (
	// pressureDivisor replaces the divisor of large replies while the server refuses requests for lack of buffers.
	pressureDivisor = 32
	// pressureTicks is how long pressureDivisor applies, in calls of Tick. These are 6 s, because a reply
	// may be dropped only after 4 s.
	pressureTicks = 60
)

// clientBytes is a statemachine.Kept that is safe for concurrent use.
type clientBytes [len(statemachine.Kept{})]atomic.Int64

// ClientBudget is the memory that all replicas of a node keep for clients: replies for retries, sessions,
// and the changes of watched keys. It is charged to buffer-limit, on leaders and on followers.
type ClientBudget struct {
	buffers  atomic.Pointer[budget.Budget] // nil: nothing is counted or limited
	peers    *peers.States
	bytes    clientBytes
	acks     recentAcks
	replicas atomic.Int64 // number of partitions with a replica on this node
	partial  atomic.Bool  // some partitions have no replica here
	pressure atomic.Int32 // remaining ticks: see pressureTicks
}

// ChargeTo charges the memory that the node keeps for clients to b, and limits it to a part of b.
// Only the first call has an effect.
func (c *ClientBudget) ChargeTo(b *budget.Budget) { c.buffers.CompareAndSwap(nil, b) }

// FreeReplies lets the groups drop old replies, because the budget of ChargeTo has refused a
// request. It reports whether that will free memory within seconds.
func (c *ClientBudget) FreeReplies() bool {
	b := c.buffers.Load()
	if b == nil || c.bytes[statemachine.KeptLarge].Load() < b.Base()/pressureDivisor {
		return false
	}
	c.pressure.Store(pressureTicks)
	return true
}

// Tick must be called before the first write, and then every 100 ms. It takes the number of partitions with a replica
// on this node, which share the budget.
func (c *ClientBudget) Tick(replicas, partitions int) {
	c.replicas.Store(int64(max(replicas, 1)))
	c.partial.Store(replicas < partitions)
	if c.pressure.Load() > 0 {
		c.pressure.Add(-1)
	}
}

// freeForLarge returns how many bytes of large replies the node can still store. It can be negative.
// The last quarter is for the oldest write of each session: a client cannot acknowledge later writes
// before that one, so it must not wait until their replies are freed.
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

// full reports whether the node cannot store more large replies.
func (c *ClientBudget) full() bool {
	b := c.buffers.Load()
	return b != nil && c.freeForLarge(b.Base(), true) <= 0
}

// scarce reports whether half of the memory for large replies is used, or another node has none left.
func (c *ClientBudget) scarce() bool {
	b := c.buffers.Load()
	return c.peers.AnyHasFlag(peers.RepliesFull) ||
		(b != nil && c.freeForLarge(b.Base(), false) <= c.bytes[statemachine.KeptLarge].Load())
}

// ClientAccount is the memory that one replica keeps for clients. A follower cannot refuse an entry, so
// the leader computes a limit from its account, and writes it into the entry.
type ClientAccount struct {
	node  *ClientBudget
	group Group
	bytes clientBytes
}

// NewAccount returns the empty account of a partition.
func (c *ClientBudget) NewAccount(group Group) *ClientAccount {
	return &ClientAccount{node: c, group: group}
}

// Update records what the replica keeps now. Its callers must exclude each other.
func (a *ClientAccount) Update(kept statemachine.Kept) {
	b := a.node.buffers.Load()
	if b == nil {
		return
	}
	for kind, bytes := range kept {
		if more := bytes - a.bytes[kind].Load(); more != 0 {
			a.bytes[kind].Store(bytes)
			a.node.bytes[kind].Add(more)
			b.Add(int(more))
		}
	}
}

// Keeps reports whether the replica keeps any memory of a kind, such as statemachine.KeptChanges.
func (a *ClientAccount) Keeps(kind int) bool { return a.bytes[kind].Load() > 0 }

// aboveShare reports whether the replica must not keep more memory of a kind. A partition may exceed its
// share of the limit while the node is below the limit. But if partitions have different sets of
// nodes, this node does not know the totals of its followers. Then the maximum is twice the share.
func (a *ClientAccount) aboveShare(kind int, bufferLimit int64) bool {
	limit := bufferLimit / limitDivisors[kind]
	ifAllWereAlike := a.bytes[kind].Load() * a.node.replicas.Load()
	if ifAllWereAlike < limit {
		return false
	}
	return a.node.bytes[kind].Load() >= limit || (a.node.partial.Load() && ifAllWereAlike >= 2*limit)
}

// Budget returns the limits for the partition's next entry. id is the session of the write, or zero. Its
// acknowledgement is recorded for TakeAcks.
func (a *ClientAccount) Budget(id command.Session) command.ReplyBudget {
	a.node.acks.record(id)
	return a.budget(id)
}

func (a *ClientAccount) budget(id command.Session) (r command.ReplyBudget) {
	b := a.node.buffers.Load()
	if b == nil {
		return r
	}
	limit := b.Base()
	r = command.ReplyBudget{
		Small: command.NoReplyBudget, Large: command.NoReplyBudget,
		FewerSessions: a.aboveShare(statemachine.KeptSessions, limit),
		NoMoreChanges: a.aboveShare(statemachine.KeptChanges, limit),
	}
	if !a.aboveShare(statemachine.KeptSmall, limit) {
		r.Small = a.withFairShare(statemachine.KeptSmall, limit/limitDivisors[statemachine.KeptSmall])
	}
	if free := a.node.freeForLarge(limit, id.Seq == id.Acked+1); free > 0 && !a.followerFull() {
		r.Large = a.withFairShare(statemachine.KeptLarge, free)
	}
	return r
}

// withFairShare returns the replica's memory of a kind, plus its share of the free bytes. Entries that are
// not applied yet have used an unknown part of those, so no partition gets all of them at a time.
func (a *ClientAccount) withFairShare(kind int, free int64) int64 {
	return a.bytes[kind].Load() + free/a.node.replicas.Load() + 1
}

// followerFull reports whether another node with a replica of the partition cannot store more large replies.
func (a *ClientAccount) followerFull() bool {
	others := a.node.peers
	return others.AnyHasFlag(peers.RepliesFull) &&
		slices.ContainsFunc(a.group.Replicas(), func(r raftgroup.Replica) bool {
			return others.HasFlag(r.Node, peers.RepliesFull)
		})
}

// SetBudget writes the budget into an entry that has its timestamp, if the entry can add memory for clients.
func (a *ClientAccount) SetBudget(entry []byte) {
	if !command.HasSessions(entry) && !command.HasReplyBudget(entry) && !a.Keeps(statemachine.KeptChanges) {
		return
	}
	id, ok := command.EntrySession(entry)
	if ok && id.Acked < id.Seq { // otherwise the entry itself only forwards an acknowledgement
		a.node.acks.record(id)
	}
	command.SetReplyBudget(entry, a.budget(id))
}

// MustReclaim reports whether an entry would let the replica drop replies or sessions, if they are old enough.
func (a *ClientAccount) MustReclaim() bool {
	r := a.budget(command.Session{})
	largeFull := r.Large == command.NoReplyBudget && a.Keeps(statemachine.KeptLarge)
	return largeFull || r.Small == command.NoReplyBudget || r.FewerSessions
}
