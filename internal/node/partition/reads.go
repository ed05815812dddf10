package partition

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Reader decides whether this node may answer a read, and names the node that may. It has no lock of its own,
// and its methods are safe for concurrent use.
type Reader struct{ set *Set }

// ReadWaiter is called once when a read that had to wait may continue or has failed. The call comes from a
// goroutine of the node, without locks. The methods must not block.
type ReadWaiter interface {
	// Done is called when the read may be executed.
	Done()
	// Failed is called when the read may not be executed, with a NotLeaderError or ErrNoLeader.
	Failed(err error)
}

// ReadGrant is the result of BeginRead.
type ReadGrant struct {
	// If Wait is set, the ReadWaiter will be called. Otherwise the read may be executed now.
	Wait bool
	// If Recheck is set, the caller must call EndRead after it has read the entry and before it sends the
	// reply.
	Recheck bool
	// AtFollower is set with Wait if the read must judge expiry by Partition.LeaderTime.
	AtFollower bool
	// Level is the actual consistency of the read, at least the requested one. It is for receipts.
	Level wire.Consistency
	// With Wait, mark is the index that must be applied; 0 means that a ReadIndex round is needed.
	// Otherwise it is for EndRead: the number of times that the replica's data has been replaced.
	mark uint64
}

// BeginRead checks whether p may be read at a consistency level. arg depends on the level. For SessionReads
// it is the lowest index that must have been applied. For Bounded it is the maximum age in ms. For
// Linearizable and Lease it may be wire.AtFollower. BeginRead keeps w only if the result has Wait set; then
// Recheck is not needed.
//
// If w is nil, the read is not counted. Only level Local allows that.
//
// Errors: *NotLeaderError, ErrNoLeader, ErrNotHere, wal.ErrClosed.
func (r *Reader) BeginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error) {
	if level == wire.ConsistencyDefault {
		level = wire.Linearizable
	}
	// single node: every applied write is visible
	grant := ReadGrant{Level: wire.Linearizable}
	var err error
	if !p.IsStandalone() {
		grant, err = r.beginRead(p, level, arg, w)
	}
	if w != nil && err == nil {
		p.CountRead(level, grant)
	}
	return grant, err
}

// CountRead adds a read to the statistics. BeginRead calls it. So does a read that shares the grant of another.
func (p *Partition) CountRead(level wire.Consistency, grant ReadGrant) {
	p.reads.byLevel[level].Add(1)
	switch {
	case grant.Wait:
		p.reads.waited.Add(1)
	case grant.Level == wire.Lease:
		p.reads.leaseHits.Add(1)
	}
}

func (r *Reader) beginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error) {
	mode := p.Mode()
	answer, g := p.raft.Begin(level, arg)
	if answer == readNow && w != nil && p.raft.Stalled() {
		answer = readWait
		g = p.raft.afterApplying(g)
	}
	switch {
	case answer == readNotLeader:
		return ReadGrant{}, cmp.Or(r.Leader(p), ErrNoLeader)
	case answer == readNotHere, mode != ModeRaft:
		return ReadGrant{}, r.leaderOr(p, ErrNotHere)
	case answer == readNow:
	case g.AtFollower:
		r.readAtFollower(p, w)
	case !r.set.raftLoop.Read(raftgroup.Read{Group: GroupID(p.Number), At: g.mark, Waiter: w}):
		return ReadGrant{}, wal.ErrClosed
	}
	return g, nil
}

func (r *Reader) leaderOr(p *Partition, otherwise error) error {
	if err := r.Leader(p); err != nil && !errors.Is(err, ErrNoLeader) {
		return err
	}
	return otherwise
}

// EndRead checks a read with Recheck. If it returns an error, the caller must discard the value and return
// the error to the client.
func (r *Reader) EndRead(p *Partition, g ReadGrant) error {
	if p.raft.End(g) {
		return nil
	}
	p.reads.revoked.Add(1)
	return r.leaderOr(p, ErrNotHere)
}

// Applied returns a committed log index that includes everything that a caller can have read from p's
// table. Clients keep it as the token of their session. Do not call Applied while holding p.mu or a
// stripe's lock.
func (r *Reader) Applied(p *Partition) uint64 {
	if p.Mode() == ModeRaft {
		return p.raft.Visible()
	}
	return p.State().Index // p.mu is held from before an entry changes the table until its index counts
}

// Term returns the term of p's group, for receipts.
func (r *Reader) Term(p *Partition) uint64 {
	if p.Mode() == ModeRaft {
		return p.raft.Term()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.Term()
}

// AwaitAcknowledged waits until p has all writes that were acknowledged before the call.
func (r *Reader) AwaitAcknowledged(ctx context.Context, p *Partition) error {
	if err := r.AwaitRead(ctx, p); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	return p.Pending().Wait(ctx)
}

// AwaitRead waits until a linearizable read of p may be executed.
func (r *Reader) AwaitRead(ctx context.Context, p *Partition) error {
	_, err := AwaitGrant(ctx, r, p, wire.Linearizable, 0)
	return err
}

// ReadGranter is a Reader, or the substitute of a test.
type ReadGranter interface {
	BeginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error)
}

// AwaitGrant is BeginRead for a caller that can block. It returns when p may be read, or when ctx ends.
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

// ReadMark is a moment on the clock of the Raft loop.
type ReadMark int64

// MarkRead returns the current moment, for ConfirmedSince.
func (p *Partition) MarkRead() ReadMark {
	if p.Mode() != ModeRaft {
		return math.MaxInt64
	}
	return ReadMark(p.raft.nowMs())
}

// ConfirmedSince reports whether this node leads p, and has completed a read round that began after mark. That
// round is a valid read barrier for any request that had arrived at mark.
func (p *Partition) ConfirmedSince(mark ReadMark) bool {
	return p.raft.Leads() && p.raft.shared.FreshAt.Monotonic() > int64(mark)
}

// LedForMs returns how long this node has led p's Raft group without interruption, or 0 if it does not lead.
func (p *Partition) LedForMs() int64 {
	if !p.raft.Leads() {
		return 0
	}
	return p.raft.nowMs() - p.raft.ledSince.Load()
}

// Complete returns an index up to which all entries are in p's table. Unlike Applied, it is never too
// high. p must be a Raft replica.
func (p *Partition) Complete() uint64 { return p.raft.Applied() }

// BoundRemovals gives the table of a leader what it needs for store.Stripe.HighestRemoved.
func (p *Partition) BoundRemovals() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Mode() == ModeRaft && !p.replacing {
		p.Table.BoundRemovals(p.group.State().Index)
	}
}

// readCounters are the stats.Reads of one partition.
type readCounters struct {
	// separate cache lines for data that is written often and data that is read often
	_ [64]byte

	byLevel                    [wire.Local + 1]atomic.Uint64
	leaseHits, waited, revoked atomic.Uint64
	atFollower                 atomic.Uint64
}

// AddReadStats adds the reads of p to s, whose map must exist.
func (p *Partition) AddReadStats(s *stats.Reads) {
	for level := wire.Linearizable; level <= wire.Local; level++ {
		s.ByLevel[level.Name()] += p.reads.byLevel[level].Load()
	}
	s.LeaseHits += p.reads.leaseHits.Load()
	s.AtFollower += p.reads.atFollower.Load()
	s.Waited += p.reads.waited.Load()
	s.Withdrawn += p.reads.revoked.Load()
}
