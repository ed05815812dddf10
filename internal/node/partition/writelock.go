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

// WriteLock reserves some partitions for one writer. Submit refuses other writes with wal.ErrBusy, so
// that their clients wait. Reads, eviction and Raft's own messages continue. A transaction that
// lists keys needs a WriteLock, because no version of a key shows that another key was created (a phantom).
//
// The owner writes with Part.WriteLock. The methods are safe for concurrent use.
type WriteLock struct {
	set        *Set
	partitions []*Partition
	slots      *ring.Table
	term       uint64 // of the partition's leader; 0 without Raft
	refused    atomic.Bool
}

// LockWrites returns when the tables of the partitions have all earlier writes. partitions are in
// ascending order; in a cluster, there is only one. A new WriteLock of a partition makes an earlier one invalid.
func (w *Writer) LockWrites(ctx context.Context, partitions []*Partition) (*WriteLock, error) {
	l := &WriteLock{
		set:        w.set,
		partitions: partitions,
		slots:      w.set.slots.Load(),
		term:       partitions[0].raft.Term(),
	}
	l.eachLocked(func(p *Partition) { p.writeLock = l })
	if err := w.AwaitUnlocked(ctx, partitions[0]); err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// AwaitProposed waits until this leader has applied all writes that were proposed before. It writes
// nothing to the log, because the owner of a WriteLock may only read.
func (w *Writer) AwaitProposed(ctx context.Context, p *Partition) error {
	if p.IsStandalone() {
		return nil // its writes are applied immediately
	}
	last, err := w.lastProposed(ctx, p)
	if err != nil || last <= p.raft.Applied() {
		return err
	}
	done := make(entryWaiter, 1)
	if !w.set.raftLoop.Read(raftgroup.Read{Group: GroupID(p.Number), At: last, Waiter: done}) {
		return wal.ErrClosed
	}
	return <-done // the Raft loop always answers, also when it ends
}

// lastProposed returns the end of p's log, as soon as all earlier proposals have an index.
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
			return 0, w.set.Reader.Refusal(group)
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

// Wanted reports whether another write has had to wait.
func (l *WriteLock) Wanted() bool { return l.refused.Load() }

// Valid reports whether the owner has been the only writer since LockWrites. A WriteLock ends with
// Release, an election or a split.
func (l *WriteLock) Valid() bool {
	valid := true
	l.eachLocked(func(p *Partition) { valid = valid && l.protects(p) })
	return valid
}

// protects is Valid for one partition, which is locked.
func (l *WriteLock) protects(p *Partition) bool {
	return p.writeLock == l && l.set.slots.Load() == l.slots && p.raft.Term() == l.term
}

// Release ends the WriteLock, and reports whether it has delayed another write.
func (l *WriteLock) Release() (wanted bool) {
	l.eachLocked(func(p *Partition) {
		if p.writeLock == l {
			p.writeLock = nil
		}
	})
	return l.refused.Load()
}

// eachLocked calls f for each partition. It unlocks none before it has locked all.
func (l *WriteLock) eachLocked(f func(*Partition)) {
	for _, p := range l.partitions {
		defer p.lockForWrite().Unlock()
		f(p)
	}
}

const errWriteLocked = wal.BusyError("a script or transaction has locked the partition; try again in a moment")

// refuseWrite returns the error for a write that does not come from the owner.
func (l *WriteLock) refuseWrite() error {
	l.refused.Store(true)
	return errWriteLocked
}

// WriteLocked reports whether a WriteLock refuses other writes to p.
func (p *Partition) WriteLocked() bool {
	defer p.lockForWrite().Unlock()
	return p.writeLock != nil
}

// DelaysWrite is WriteLocked for a write that will wait if so. WriteLock.Wanted is true from then on.
func (p *Partition) DelaysWrite() bool {
	defer p.lockForWrite().Unlock()
	return p.writeLock != nil && p.writeLock.refuseWrite() != nil
}

// AwaitUnlocked is AwaitProposed that also waits for the end of a pending batch, and for the writes that the
// batch has delayed. The error is ErrLocked if that takes too long. The caller has a WriteLock, so that no
// further batch is prepared.
func (w *Writer) AwaitUnlocked(ctx context.Context, p *Partition) error {
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	for {
		// A Finish during AwaitProposed may release writes that it does not wait for.
		before := p.Locks()
		if err := w.AwaitProposed(ctx, p); err != nil || (before == nil && p.Locks() == nil) {
			return err
		}
		if err := p.Pending().Wait(ctx); err != nil {
			return err
		}
	}
}

// FinishWrites waits for the writes that p has admitted so far.
func (w *Writer) FinishWrites(ctx context.Context, p *Partition) error {
	p.lockForWrite().Unlock() // a write may have seen the old setting
	if !p.Leads() {
		return nil // the next leader decides about these writes before it answers a read
	}
	if err := w.AwaitUnlocked(ctx, p); p.Leads() {
		return err
	}
	return nil
}
