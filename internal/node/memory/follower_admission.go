package memory

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// FollowerAdmission decides whether this node, as a follower, has enough memory to accept entries
// and snapshots from its leaders.
//
// Normally it has nothing to do, because leaders reject writes on behalf of their followers. But
// they ignore a follower that is down or stuck, so by the time that node returns, the cluster may
// have more data than it can hold. The node then catches up only as far as the [Ceiling], which is
// somewhat above its memory limit, and pauses. Its leaders keep offering the next entry and a fresh
// snapshot, so it resumes as soon as either one fits.
type FollowerAdmission struct {
	usage *store.Memory
	// reserved is the number of bytes set aside for entries and snapshots that have been accepted
	// but not yet applied.
	reserved    atomic.Int64
	splits      atomic.Int32 // see BeginSplit
	pausedUntil atomic.Pointer[time.Time]
	// outdatedBytes is the size of the data at the time when the node became outdated (see
	// SetOutdated). It is at least 1 while the node is outdated, and zero otherwise.
	outdatedBytes atomic.Int64
}

// ErrDoesNotFit is returned for an entry or snapshot that would take the data too far above the
// memory limit.
var ErrDoesNotFit = errors.New("the data does not fit within memory-limit on this replica's node")

// errReserved postpones the decision until the entries or snapshots that were accepted earlier have
// been applied.
const errReserved = wal.BusyError("earlier entries may use up memory-limit")

// errSplitting postpones the decision until a split has freed its memory.
const errSplitting = wal.BusyError("a split is freeing memory")

// pauseAfterRejection is how long a node counts as paused after it rejects an entry or snapshot.
// Leaders retry more often than this, so the pause lasts until the data fits.
const pauseAfterRejection = 3 * time.Second

// Limited reports whether a memory limit is in effect. Without one, there is no ceiling to enforce.
func (in *FollowerAdmission) Limited() bool { return in.usage.Limit() >= MinLimit }

// Paused reports whether the node has recently rejected an entry or snapshot.
func (in *FollowerAdmission) Paused() bool { return inFuture(in.pausedUntil.Load()) }

// reject starts or extends the pause and returns ErrDoesNotFit.
func (in *FollowerAdmission) reject() error {
	in.pausedUntil.Store(new(time.Now().Add(pauseAfterRejection)))
	return ErrDoesNotFit
}

// AdmitCommitted decides whether to accept a committed entry or a snapshot that adds at least
// growth bytes. It returns nil to accept it and ErrDoesNotFit to reject it. An error that matches
// wal.ErrBusy means that the caller should retry after the current reservations or splits have
// finished.
func (in *FollowerAdmission) AdmitCommitted(growth int64) error {
	reserved := in.reserved.Load()
	switch {
	case in.awaitsSplit(growth):
		return errSplitting
	case !in.Limited() || in.usage.Data()+reserved+growth <= Ceiling(in.usage):
		return nil
	case reserved > 0:
		return errReserved
	}
	return in.reject()
}

// BeginSplit records that a split is removing the moved keys from the parent partition. The caller
// must call end when the removal is complete. These keys do not count against the memory limit, but
// they do use the process budget (the memory of the container or machine), so incoming data may
// have to wait for them to be freed.
func (in *FollowerAdmission) BeginSplit() (end func()) {
	in.splits.Add(1)
	return func() { in.splits.Add(-1) }
}

// awaitsSplit reports whether a split has to free memory before the process budget can accommodate
// growth more bytes.
func (in *FollowerAdmission) awaitsSplit(growth int64) bool {
	return in.splits.Load() > 0 && in.reserved.Load()+growth > in.usage.Budget().Available()
}

// Reserve sets aside memory for an accepted entry or snapshot. To release it, call Reserve again
// with the negated amount.
func (in *FollowerAdmission) Reserve(bytes int64) {
	in.reserved.Add(bytes)
	in.usage.Budget().Expect(bytes)
}

// AdmitUncommitted decides whether to accept a new, uncommitted write that adds data. Its results
// have the same meaning as in AdmitCommitted. The check is more lenient, because the leader has
// already taken this node's memory into account, unless the node is outdated.
//
// Even an outdated node lets its data grow by another eighth, to allow for writes that were already
// in flight. If a majority rejected one of those writes, it would block all later entries in the
// log, including the deletions that could free memory.
//
// applyLags indicates that the replica has a backlog of committed entries to apply, for example
// because its disk is stalled. The node's reports to its leaders do not include that data yet, so
// new writes wait if the backlog is large.
func (in *FollowerAdmission) AdmitUncommitted(applyLags bool) error {
	if in.awaitsSplit(0) {
		return errSplitting
	}
	limit := in.usage.Limit()
	// Data above the limit is ignored, so the backlog may always use the gap between the limit and
	// the ceiling.
	available := Ceiling(in.usage) - min(in.usage.Data(), limit)
	if in.Limited() && applyLags && in.reserved.Load() > available {
		return errReserved
	}
	bound := max(in.outdatedBytes.Load(), Ceiling(in.usage))
	if in.Limited() && in.Outdated() && in.usage.Data() > bound+bound/8 {
		return in.reject()
	}
	// The leader also ignores this node's reports if it is stuck in another partition, which the
	// node may not be aware of. As a last resort, reject the write when the process budget is
	// exhausted.
	if in.usage.Budget().Level() == footprint.Exhausted && in.usage.Data() > Ceiling(in.usage) {
		return in.reject()
	}
	return nil
}

// SetOutdated records whether the node is outdated, which means that some of its replicas cannot
// keep up with their leaders. The size of its data then no longer reflects the cluster's current
// data, so it stops reporting memory shortages to its peers.
func (in *FollowerAdmission) SetOutdated(outdated bool) {
	if outdated {
		in.outdatedBytes.CompareAndSwap(0, max(in.usage.Data(), 1))
	} else {
		in.outdatedBytes.Store(0)
	}
}

// Outdated returns the value that was last passed to SetOutdated.
func (in *FollowerAdmission) Outdated() bool { return in.outdatedBytes.Load() != 0 }
