package partition

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A WriteLock reserves a set of partitions for a single writer. While it is held, Submit rejects
// other writes with wal.ErrBusy, which makes their clients wait. Reads, eviction and Raft's own
// messages are not affected.
//
// A transaction that lists keys needs a WriteLock to prevent phantoms, because checking the
// versions of existing keys cannot reveal that a new key was created.
//
// The owner identifies its writes by setting Part.WriteLock. The methods are safe for concurrent
// use.
type WriteLock struct {
	set        *Set
	partitions []*Partition
	// slots is the slot table when the lock was acquired. A split replaces the table.
	slots  *ring.Table
	term   uint64 // Raft term when the lock was acquired; 0 without Raft
	wanted atomic.Bool
}

// LockWrites acquires a WriteLock on the given partitions, and returns once all earlier writes have
// been applied to their tables. The partitions must be in ascending order, and in a cluster there
// must be exactly one. The new lock invalidates any earlier WriteLock on the same partitions.
func (w *Writer) LockWrites(ctx context.Context, partitions []*Partition) (*WriteLock, error) {
	l := &WriteLock{
		set:        w.set,
		partitions: partitions,
		slots:      w.set.slots.Load(),
		term:       partitions[0].raft.Term(),
	}
	l.eachLocked(func(p *Partition) { p.writeLock = l })
	// Only a Raft group can have unapplied writes, and in that case there is just one partition.
	if err := w.AwaitUnlocked(ctx, partitions[0]); err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// AwaitProposed waits until this leader has applied all writes that were proposed before the call.
// It does not write to the log, because the owner of a WriteLock may turn out to be read-only.
func (w *Writer) AwaitProposed(ctx context.Context, p *Partition) error {
	if p.IsStandalone() {
		return nil // standalone writes are applied immediately
	}
	last, err := w.lastProposed(ctx, p)
	if err != nil || last <= p.raft.Applied() {
		return err
	}
	done := make(entryWaiter, 1)
	if !w.set.raftLoop.Read(raftgroup.Read{Group: GroupID(p.Number), At: last, Waiter: done}) {
		return wal.ErrClosed
	}
	return <-done // the Raft loop always replies, even when it stops
}

// lastProposed waits until all earlier proposals have been assigned an index, and returns the last
// index of p's log.
func (w *Writer) lastProposed(ctx context.Context, p *Partition) (uint64, error) {
	group := GroupID(p.Number)
	for pause := time.Duration(0); ; pause = time.Millisecond {
		var st raftgroup.Status
		queued := false
		ran := w.set.raftLoop.DoAndWait(func() {
			st, _ = w.set.raftLoop.Host().Status(group)
			queued = st.Queued || w.set.raftLoop.HasProposal(group)
		})
		switch {
		case !ran:
			return 0, wal.ErrClosed
		case !st.Leads:
			return 0, w.set.Reader.RoutingError(group)
		case !queued:
			return st.Last, nil
		}
		if !timeutil.Sleep(ctx, pause) {
			return 0, ctx.Err()
		}
	}
}

// Covers reports whether p is one of the lock's partitions.
func (l *WriteLock) Covers(p *Partition) bool { return slices.Contains(l.partitions, p) }

// Wanted reports whether a client's write has had to wait for the lock.
func (l *WriteLock) Wanted() bool { return l.wanted.Load() }

// Valid reports whether the owner has been the only writer since LockWrites. A WriteLock becomes
// invalid when it is released, and after an election or a split.
func (l *WriteLock) Valid() bool {
	valid := true
	l.eachLocked(func(p *Partition) { valid = valid && l.protects(p) })
	return valid
}

// Index waits for the entries that have been proposed to the lock's Raft group, and returns the
// last applied index. If ok is true, no client has written between LockWrites and that index,
// although the node may have logged entries of its own, such as evictions.
func (l *WriteLock) Index(ctx context.Context) (index uint64, ok bool) {
	p := l.partitions[0]
	if l.set.Writer.AwaitProposed(ctx, p) != nil {
		return 0, false
	}
	index = p.Complete()
	// The term is stored before the index, so it reveals any entry from a later leader.
	return index, p.raft.appliedTerm.Load() == l.term && l.Valid()
}

// protects is like Valid, but checks a single partition, which must be locked.
func (l *WriteLock) protects(p *Partition) bool {
	return p.writeLock == l && l.set.slots.Load() == l.slots && p.raft.Term() == l.term
}

// Release releases the WriteLock and reports whether any other write had to wait for it.
func (l *WriteLock) Release() (wanted bool) {
	l.eachLocked(func(p *Partition) {
		if p.writeLock == l {
			p.writeLock = nil
			// The owner may have listed the keys, so the waiting writes must not undo an expiry that it saw.
			p.writeFloor = max(p.writeFloor, l.set.Now())
		}
	})
	return l.wanted.Load()
}

// eachLocked calls f for each partition with that partition locked. It does not release any of the
// locks until it has acquired them all.
func (l *WriteLock) eachLocked(f func(*Partition)) {
	for _, p := range l.partitions {
		defer p.lockForWrite().Unlock()
		f(p)
	}
}

// ErrWriteLocked is returned for a write to a partition that another writer has locked.
const ErrWriteLocked = wal.BusyError("a script or transaction has locked the partition; try again in a moment")

// rejectWrite records that the lock is wanted, and returns the error for a write that does not come
// from the owner.
func (l *WriteLock) rejectWrite() error {
	l.wanted.Store(true)
	return ErrWriteLocked
}

// WriteLocked reports whether p has a WriteLock.
func (p *Partition) WriteLocked() bool {
	defer p.lockForWrite().Unlock()
	return p.writeLock != nil
}

// DelaysWrite is like WriteLocked, but for a caller whose write will wait if the result is true. In
// that case, it also causes WriteLock.Wanted to return true.
func (p *Partition) DelaysWrite() bool {
	defer p.lockForWrite().Unlock()
	return p.writeLock != nil && p.writeLock.rejectWrite() != nil
}

// AwaitUnlocked is like AwaitProposed, but also waits for any prepared transaction to finish, and
// for the writes that it has delayed. It returns ErrLocked if that takes longer than MaxLockWait.
// The caller should hold a WriteLock, so that no further transaction can be prepared.
func (w *Writer) AwaitUnlocked(ctx context.Context, p *Partition) error {
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	for {
		// Check the locks both before and after, because a Finish that is applied during
		// AwaitProposed may release writes that AwaitProposed does not wait for.
		before := p.Locks()
		if err := w.AwaitProposed(ctx, p); err != nil || (before == nil && p.Locks() == nil) {
			return err
		}
		if err := p.Prepared().Wait(ctx); err != nil {
			return err
		}
	}
}

// FinishWrites waits for all writes that p has admitted so far. The caller uses it after changing a
// setting that affects admission.
func (w *Writer) FinishWrites(ctx context.Context, p *Partition) error {
	p.lockForWrite().Unlock() // wait for any write that saw the old setting
	if !p.Leads() {
		return nil // the next leader resolves these writes before it serves reads
	}
	// Ignore the error if this node has lost its leadership, for the same reason.
	if err := w.AwaitUnlocked(ctx, p); p.Leads() {
		return err
	}
	return nil
}
