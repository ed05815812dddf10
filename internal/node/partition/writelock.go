package partition

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Hold reserves some partitions for one writer. Submit refuses other writes with wal.ErrBusy, so
// that their clients wait. Reads, eviction and Raft's own messages continue. A transaction that
// lists keys needs a Hold, because no version of a key shows that another key was created (a phantom).
//
// The owner writes with Part.Hold. The methods are safe for concurrent use.
type Hold struct {
	set        *Set
	partitions []*Partition
	slots      *ring.Table
	clustered  bool
	term       uint64 // of the partition's leader, in a cluster
	refused    atomic.Bool
}

// HoldWrites returns when the tables of the partitions have all earlier writes. partitions are in
// ascending order; in a cluster, there is only one. A new Hold of a partition makes an earlier one invalid.
func (w *Writer) HoldWrites(ctx context.Context, partitions []*Partition) (*Hold, error) {
	h := &Hold{
		set:        w.set,
		partitions: partitions,
		slots:      w.set.slots.Load(),
		clustered:  w.set.Clustered(),
		term:       partitions[0].raft.Term(),
	}
	h.eachLocked(func(p *Partition) { p.hold = h })
	if !h.clustered {
		return h, nil
	}
	if err := w.AwaitUnlocked(ctx, partitions[0]); err != nil {
		h.Release()
		return nil, err
	}
	return h, nil
}

// AwaitProposed waits until this leader has applied all writes that were proposed before. It writes
// nothing to the log, because the owner of a Hold may only read.
func (w *Writer) AwaitProposed(ctx context.Context, p *Partition) error {
	if p.IsStandalone() {
		return nil // its writes are applied at once
	}
	last, err := w.lastProposed(ctx, p)
	if err != nil || last <= p.raft.Applied() {
		return err
	}
	done := make(entryWaiter, 1)
	if !w.set.raftLoop.Read(raftgroup.Read{Group: GroupID(p.Number), At: last, Waiter: done}) {
		return wal.ErrClosed
	}
	return <-done // the worker always answers, also when it ends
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

// Wanted reports whether another write has had to wait.
func (h *Hold) Wanted() bool { return h.refused.Load() }

// Valid reports whether the owner has been the only writer since HoldWrites. A Hold ends with
// Release, an election or a split.
func (h *Hold) Valid() bool {
	valid := true
	h.eachLocked(func(p *Partition) { valid = valid && h.protects(p) })
	return valid
}

// protects is Valid for one partition, which is locked.
func (h *Hold) protects(p *Partition) bool {
	return p.hold == h && h.set.slots.Load() == h.slots &&
		h.set.Clustered() == h.clustered && (!h.clustered || p.raft.Term() == h.term)
}

// Release ends the Hold, and reports whether it has delayed another write.
func (h *Hold) Release() (wanted bool) {
	h.eachLocked(func(p *Partition) {
		if p.hold == h {
			p.hold = nil
		}
	})
	return h.refused.Load()
}

// eachLocked calls f for each partition. It unlocks none before it has locked all.
func (h *Hold) eachLocked(f func(*Partition)) {
	for _, p := range h.partitions {
		defer p.lockWrites().Unlock()
		f(p)
	}
}

// refuseWrite returns the error for a write that does not come from the owner.
func (h *Hold) refuseWrite() error {
	h.refused.Store(true)
	return wal.ErrBusy
}

// Held reports whether a Hold refuses other writes to p.
func (p *Partition) Held() bool {
	defer p.lockWrites().Unlock()
	return p.hold != nil
}

// DelaysWrite is Held for a write that will wait if so. Hold.Wanted is true from then on.
func (p *Partition) DelaysWrite() bool {
	defer p.lockWrites().Unlock()
	return p.hold != nil && p.hold.refuseWrite() != nil
}

// AwaitUnlocked is AwaitProposed that also waits for the end of a pending batch, and for the writes that the
// batch has delayed. The error is ErrLocked if that takes too long. The caller has a Hold, so that no
// further batch is prepared.
func (w *Writer) AwaitUnlocked(ctx context.Context, p *Partition) error {
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	for {
		// A Finish during AwaitProposed may release writes that it does not wait for.
		before := p.Locks()
		if err := w.AwaitProposed(ctx, p); err != nil || before == nil && p.Locks() == nil {
			return err
		}
		if p.Pending().Wait(ctx) != nil {
			return context.Cause(ctx)
		}
	}
}

// FinishWrites waits for the writes that p has admitted so far.
func (w *Writer) FinishWrites(ctx context.Context, p *Partition) error {
	p.lockWrites().Unlock() // a write may have seen the old setting
	if !p.Leads() {
		return nil // the next leader decides about these writes before it permits a read
	}
	if err := w.AwaitUnlocked(ctx, p); p.Leads() {
		return err
	}
	return nil
}
