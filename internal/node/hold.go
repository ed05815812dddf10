package node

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
	n          *Node
	partitions []*Partition
	slots      *ring.Table
	clustered  bool
	term       uint64 // of the partition's leader, in a cluster
	refused    atomic.Bool
}

// HoldWrites returns when the tables of the partitions have all earlier writes. partitions are in
// ascending order; in a cluster, there is only one. A new Hold of a partition makes an earlier one invalid.
func (n *Node) HoldWrites(ctx context.Context, partitions []*Partition) (*Hold, error) {
	h := &Hold{
		n:          n,
		partitions: partitions,
		slots:      n.slots.Load(),
		clustered:  n.Clustered(),
		term:       partitions[0].reading.Term(),
	}
	h.eachLocked(func(p *Partition) { p.hold = h })
	if !h.clustered {
		return h, nil
	}
	if err := n.AwaitUnlocked(ctx, partitions[0]); err != nil {
		h.Release()
		return nil, err
	}
	return h, nil
}

// AwaitProposed waits until this leader has applied all writes that were proposed before. It writes
// nothing to the log, because the owner of a Hold may only read.
func (n *Node) AwaitProposed(ctx context.Context, p *Partition) error {
	if p.isSolo() {
		return nil // its writes are applied at once
	}
	last, err := n.lastProposed(ctx, p)
	if err != nil || last <= p.reading.Applied() {
		return err
	}
	done := make(entryWaiter, 1)
	if !n.loop.Read(raftgroup.Read{Group: groupID(p.Number), At: last, Waiter: done}) {
		return wal.ErrClosed
	}
	return <-done // the worker always answers, also when it ends
}

// lastProposed returns the end of p's log, as soon as all earlier proposals have an index.
func (n *Node) lastProposed(ctx context.Context, p *Partition) (uint64, error) {
	group := groupID(p.Number)
	for pause := time.Duration(0); ; pause = time.Millisecond {
		var st raftgroup.Status
		queued := false
		ran := n.loop.DoAndWait(func() {
			st, _ = n.loop.Host().Status(group)
			queued = st.Queued || n.loop.HasProposal(group)
		})
		switch {
		case !ran:
			return 0, wal.ErrClosed
		case !st.Leads:
			return 0, n.requests.refusal(group)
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
	return p.hold == h && h.n.slots.Load() == h.slots &&
		h.n.Clustered() == h.clustered && (!h.clustered || p.reading.Term() == h.term)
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

// checkHolds returns an error if a part has to wait for another writer's Hold, or if its own Hold
// has ended. The partitions are locked.
func checkHolds(parts []Part) error {
	for i := range parts {
		switch part := &parts[i]; {
		case part.Hold != nil && !part.Hold.protects(part.Partition):
			return ErrCheckFailed
		case part.Hold != part.Partition.hold && !part.own:
			return part.Partition.hold.refuseWrite()
		}
	}
	return nil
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
