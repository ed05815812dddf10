package partition

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Reader decides whether this node may serve a read and, if it may not, identifies the node that
// can. The caller obtains a ReadGrant from BeginRead, waits if its Wait field is set, reads
// Partition.Table directly, and calls EndRead if the grant requires a recheck. raftstate.go
// describes the consistency levels.
//
// A Reader does not have a lock of its own, and its methods are safe for concurrent use.
type Reader struct {
	set         *Set
	diskStalled atomic.Bool // see SetDiskStalled
	hasQueued   atomic.Bool // whether ReadGroup.Queue has been called since the last StartReads
}

// A ReadWaiter is notified exactly once, when a read that had to wait can either proceed or has
// failed. It is called on one of the node's goroutines with no locks held. Its methods must not
// block.
type ReadWaiter interface {
	// Done is called when the read may be executed.
	Done()
	// Failed is called if the read may not be executed. The error is a *NotLeaderError or matches
	// ErrNoLeader.
	Failed(err error)
}

// A GroupedWaiter is a ReadWaiter whose read starts to wait only when its group is submitted.
type GroupedWaiter interface {
	ReadWaiter
	ReadGroup() *ReadGroup
}

// A ReadGroup collects the reads of several partitions, so that they share one read round. If they
// were passed to the Raft loop one at a time, the first would start a round that the others miss.
// The zero value is an empty group. A ReadGroup is not safe for concurrent use.
type ReadGroup struct {
	reader *Reader
	reads  []raftgroup.Read
}

// Submit passes the collected reads to the Raft loop and empties the group. If the loop has
// stopped, they fail with wal.ErrClosed. Submit may call the waiters of these and other reads.
func (g *ReadGroup) Submit() {
	if len(g.reads) > 0 {
		g.Queue()
		g.reader.StartReads()
	}
}

// Queue is like Submit, but the reads may wait until Reader.StartReads is called, so that they share
// a round with the reads of other groups.
func (g *ReadGroup) Queue() {
	switch {
	case len(g.reads) == 0:
		return
	case g.reader.set.raftLoop.QueueReads(g.reads...):
		g.reader.hasQueued.Store(true)
	default:
		for _, read := range g.reads {
			read.Waiter.Failed(wal.ErrClosed)
		}
	}
	g.reads = slices.Delete(g.reads, 0, len(g.reads))
}

// StartReads starts the reads that have been queued with ReadGroup.Queue. It may call their waiters.
func (r *Reader) StartReads() {
	if r.hasQueued.Load() && r.hasQueued.Swap(false) {
		r.set.raftLoop.StartReads()
	}
}

// ReadGrant is the result of BeginRead.
type ReadGrant struct {
	// Wait indicates that the read must wait until the ReadWaiter is called. If it is false, the
	// read may be executed immediately.
	Wait bool
	// Recheck indicates that the caller must call EndRead after it has read the entry and before it
	// sends the reply.
	Recheck bool
	// AtFollower indicates that the read must use Partition.LeaderTime to decide whether a key has
	// expired. It is set only together with Wait.
	AtFollower bool
	// Level is the consistency that the read actually has, which is at least as strong as the
	// requested level. It is reported to the client in the read's receipt.
	Level wire.Consistency
	// If Wait is set, mark is the index that must be applied first, or 0 if a ReadIndex round is
	// needed. Otherwise it is the number of times that the replica's data has been replaced, which
	// EndRead checks.
	mark uint64
}

// BeginRead checks whether p may be read at the given consistency level. The meaning of arg depends
// on the level:
//   - For SessionReads, it is the minimum index that must have been applied.
//   - For Bounded, it is the maximum age in milliseconds.
//   - For Linearizable and Lease, it may be wire.AtFollower.
//
// BeginRead retains w only if the result has Wait set, and in that case no recheck is needed. w may
// be nil only at the Local level, and the read is then not counted in the statistics.
//
// The possible errors are *NotLeaderError, ErrNoLeader, ErrNotHere and wal.ErrClosed.
func (r *Reader) BeginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error) {
	if level == wire.ConsistencyDefault {
		level = wire.Linearizable
	}
	// On a standalone node, every read is linearizable, because all applied writes are visible.
	grant := ReadGrant{Level: wire.Linearizable}
	var err error
	if !p.IsStandalone() {
		grant, err = r.beginRead(p, level, arg, w)
	}
	if w != nil && err == nil {
		loop := 0
		if onLoop, ok := w.(interface{ Loop() int }); ok {
			loop = onLoop.Loop()
		}
		p.CountRead(loop, level, grant)
	}
	return grant, err
}

// CountRead adds a read on the given event loop to the statistics. BeginRead does this automatically,
// so other callers need it only for a read that shares another read's grant.
func (p *Partition) CountRead(loop int, level wire.Consistency, grant ReadGrant) {
	counters := &p.set.reads[loop%len(p.set.reads)]
	counters.byLevel[level].Add(1)
	switch {
	case grant.Wait:
		counters.waited.Add(1)
	case grant.Level == wire.Lease:
		counters.leaseHits.Add(1)
	}
}

// beginRead implements BeginRead for a partition that uses Raft. If the read has to wait, it
// registers w with the Raft loop.
func (r *Reader) beginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error) {
	mode := p.Mode()
	decision, g := p.raft.Begin(level, arg)
	// Rather than block on a lock stripe that a long-running entry holds, wait until that entry has
	// been applied.
	if decision == readNow && w != nil && p.raft.Stalled() {
		decision = readWait
		g = p.raft.afterApplying(g)
	}
	switch {
	case decision == readNotLeader:
		return ReadGrant{}, cmp.Or(r.Leader(p), ErrNoLeader)
	case decision == readNotHere, mode != ModeRaft:
		return ReadGrant{}, r.leaderOr(p, ErrNotHere)
	case decision == readNow:
	case g.AtFollower:
		r.readAtFollower(p, w)
	case !r.queue(w, raftgroup.Read{Group: GroupID(p.Number), At: g.mark, Waiter: w}):
		return ReadGrant{}, wal.ErrClosed
	}
	return g, nil
}

// queue passes a read for the waiter w to the Raft loop, or to w's ReadGroup if it has one. It
// returns false if the loop has stopped.
func (r *Reader) queue(w ReadWaiter, read raftgroup.Read) bool {
	grouped, ok := w.(GroupedWaiter)
	if !ok {
		return r.set.raftLoop.Read(read)
	}
	group := grouped.ReadGroup()
	group.reader = r
	group.reads = append(group.reads, read)
	return true
}

// leaderOr returns a *NotLeaderError if another node is known to lead p, and the given error
// otherwise.
func (r *Reader) leaderOr(p *Partition, fallback error) error {
	if err := r.Leader(p); err != nil && !errors.Is(err, ErrNoLeader) {
		return err
	}
	return fallback
}

// EndRead validates a read whose grant has Recheck set. If it returns an error, the caller must
// discard the value and return the error to the client.
func (r *Reader) EndRead(p *Partition, g ReadGrant) error {
	if p.raft.End(g) {
		return nil
	}
	p.set.reads[0].revoked.Add(1)
	return r.leaderOr(p, ErrNotHere)
}

// Applied returns a committed log index that covers everything the caller could have read from p's
// table. Clients use it as their session token. The caller must not hold p.mu or any lock stripe.
func (r *Reader) Applied(p *Partition) uint64 {
	if p.Mode() == ModeRaft {
		return p.raft.Visible()
	}
	// State acquires p.mu, which a write holds from before it modifies the table until the index
	// has been updated.
	return p.State().Index
}

// Term returns the current term of p's group, for use in receipts.
func (r *Reader) Term(p *Partition) uint64 {
	if p.Mode() == ModeRaft {
		return p.raft.Term()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.Term()
}

// AwaitAcknowledged waits until p reflects all writes that were acknowledged before the call,
// including the writes of a transaction that is still prepared here.
func (r *Reader) AwaitAcknowledged(ctx context.Context, p *Partition) error {
	if err := r.AwaitRead(ctx, p); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	return p.Prepared().Wait(ctx)
}

// AwaitRead waits until a linearizable read of p may be executed.
func (r *Reader) AwaitRead(ctx context.Context, p *Partition) error {
	_, err := AwaitGrant(ctx, r, p, wire.Linearizable, 0)
	return err
}

// ReadGranter is implemented by Reader, and by fakes in tests.
type ReadGranter interface {
	BeginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error)
}

// AwaitGrant is a blocking version of BeginRead. It returns when p may be read or ctx is done.
func AwaitGrant(
	ctx context.Context, r ReadGranter, p *Partition, level wire.Consistency, arg uint64,
) (ReadGrant, error) {
	done := make(entryWaiter, 1)
	grant, err := r.BeginRead(p, level, arg, done)
	if err == nil && grant.Wait {
		err = done.wait(ctx)
	}
	return grant, err
}

// ReadMark is a point in time on the Raft loop's clock.
type ReadMark int64

// MarkRead returns the current time, for a later call to ConfirmedSince.
func (p *Partition) MarkRead() ReadMark {
	if p.Mode() != ModeRaft {
		// No round can start after this mark, so ConfirmedSince returns false.
		return math.MaxInt64
	}
	return ReadMark(p.raft.nowMs())
}

// ConfirmedSince reports whether this node leads p and has completed a ReadIndex round that started
// after mark. Such a round is a valid read barrier for every request that had arrived by mark.
func (p *Partition) ConfirmedSince(mark ReadMark) bool {
	return p.raft.Leads() && p.raft.shared.FreshAt.Monotonic() > int64(mark)
}

// CaughtUpTerm returns the current term if this node leads p and has applied every entry that it
// knows to be committed, and 0 otherwise. If a later ReadIndex round succeeds and the term is still
// the same, then p's table already reflected every acknowledged write at the time of this call.
func (p *Partition) CaughtUpTerm() uint64 {
	r := &p.raft
	term := r.Term()
	// A new leader knows the commit index only once it has applied an entry of its own term.
	if !r.Leads() || r.appliedTerm.Load() != term || r.shared.Commit.Load() > r.Applied() {
		return 0
	}
	return term
}

// LedForMs returns how long this node has continuously led p's Raft group, or 0 if it is not the
// leader.
func (p *Partition) LedForMs() int64 {
	if !p.raft.Leads() {
		return 0
	}
	return p.raft.nowMs() - p.raft.ledSince.Load()
}

// Complete returns an index up to which all entries have been fully applied to p's table. Unlike
// the result of Applied, it is never too high. p must be a Raft replica.
func (p *Partition) Complete() uint64 { return p.raft.Applied() }

// BoundRemovals gives a Raft replica's table an upper bound on the versions of its removed keys,
// namely the last applied index. Call it when store.Stripe.HighestRemoved reports that no bound is
// known.
func (p *Partition) BoundRemovals() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Mode() == ModeRaft && !p.replacing {
		p.Table.BoundRemovals(p.group.State().Index)
	}
}

// readCounters holds one event loop's contribution to stats.Reads.
type readCounters struct {
	// The padding keeps these frequently written counters off the cache lines of other fields.
	_ [64]byte

	byLevel                    [wire.Local + 1]atomic.Uint64
	leaseHits, waited, revoked atomic.Uint64
	atFollower                 atomic.Uint64
}

// AddReadStats adds the node's read counters to sum. sum.ByLevel must not be nil.
func (s *Set) AddReadStats(sum *stats.Reads) {
	for i := range s.reads {
		counters := &s.reads[i]
		for level := wire.Linearizable; level <= wire.Local; level++ {
			sum.ByLevel[level.Name()] += counters.byLevel[level].Load()
		}
		sum.LeaseHits += counters.leaseHits.Load()
		sum.AtFollower += counters.atFollower.Load()
		sum.Waited += counters.waited.Load()
		sum.Withdrawn += counters.revoked.Load()
	}
}
