package memory

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Intake limits the entries and snapshots that a node takes from its leaders.
//
// Leaders refuse writes on behalf of their followers, but not for one that is away or stuck. Such a node can
// return to more data than it can hold. It then catches up only as far as the [Ceiling], and pauses. The leaders
// keep offering the next entry and a current snapshot, so the node resumes as soon as one of them fits.
type Intake struct {
	usage       *store.Memory
	reserved    atomic.Int64 // bytes for entries and snapshots that are taken, but not applied yet
	splits      atomic.Int32 // see BeginSplit
	pausedUntil atomic.Pointer[time.Time]
	// outdatedAt is the size of the data when the node became outdated, and at least 1. 0: it is not outdated.
	outdatedAt atomic.Int64
}

// ErrNoRoom means that an entry or a snapshot would take the data too far above the memory limit.
var ErrNoRoom = errors.New("the data does not fit into the memory-limit of this replica's node")

// errReserved means that the decision depends on entries or snapshots that are not applied yet.
const errReserved = wal.BusyError("earlier entries may use up memory-limit")

// errSplitting means that the decision depends on memory that a split is about to free.
const errSplitting = wal.BusyError("a split is freeing memory")

// pauseAfterRefusal is how long a node counts as paused. Leaders repeat their offers more often than that.
const pauseAfterRefusal = 3 * time.Second

// Limited reports whether there is a memory limit. Without one, Intake refuses nothing.
func (in *Intake) Limited() bool { return in.usage.Limit() >= MinLimit }

// Paused reports whether the node has recently refused an entry or a snapshot.
func (in *Intake) Paused() bool { return isAhead(in.pausedUntil.Load()) }

func (in *Intake) refuse() error {
	in.pausedUntil.Store(new(time.Now().Add(pauseAfterRefusal)))
	return ErrNoRoom
}

// AdmitCommitted decides about a committed entry or a snapshot that adds at least some bytes. It returns
// nil, ErrNoRoom, or wal.ErrBusy if the caller should ask again after the reservations or splits have ended.
func (in *Intake) AdmitCommitted(growth int64) error {
	reserved := in.reserved.Load()
	switch {
	case in.awaitsSplit(growth):
		return errSplitting
	case !in.Limited() || in.usage.Data()+reserved+growth <= Ceiling(in.usage):
		return nil
	case reserved > 0:
		return errReserved
	}
	return in.refuse()
}

// BeginSplit announces that a split is removing its moved keys from the old partition, until end is called. The
// memory limit does not count these keys, but a container does.
func (in *Intake) BeginSplit() (end func()) {
	in.splits.Add(1)
	return func() { in.splits.Add(-1) }
}

// awaitsSplit reports whether a split must free memory before the budget has room for this many more bytes.
func (in *Intake) awaitsSplit(growth int64) bool {
	return in.splits.Load() > 0 && in.reserved.Load()+growth > in.usage.Budget().Room()
}

// Reserve counts bytes as used until a call with the negative number.
func (in *Intake) Reserve(bytes int64) { in.reserved.Add(bytes) }

// AdmitUncommitted decides about a new write that adds data, with the results of AdmitCommitted. Its leader
// has already considered this node's memory, unless the node is outdated.
//
// Even an outdated node takes another eighth, for the writes that were in flight. If a majority refused one
// of them, it would block the deletions behind it in the log.
//
// applyLags means that the replica has committed entries left to apply, for example because its disk hangs. The
// node's reports do not show their data, so new writes wait if there is a lot of it.
func (in *Intake) AdmitUncommitted(applyLags bool) error {
	if in.awaitsSplit(0) {
		return errSplitting
	}
	limit := in.usage.Limit()
	room := Ceiling(in.usage) - min(in.usage.Data(), limit)
	if in.Limited() && applyLags && in.reserved.Load() > room {
		return errReserved
	}
	bound := max(in.outdatedAt.Load(), Ceiling(in.usage))
	if in.Limited() && in.Outdated() && in.usage.Data() > bound+bound/8 {
		return in.refuse()
	}
	// The leader also ignores the reports of a node that is stuck in another partition, and the node may not know that.
	if in.usage.Budget().Level() == footprint.Exhausted && in.usage.Data() > Ceiling(in.usage) {
		return in.refuse()
	}
	return nil
}

// SetOutdated records whether some replicas on this node cannot follow their leaders. The size of their data
// then says nothing about the cluster's data, so the node reports no shortage of memory.
func (in *Intake) SetOutdated(outdated bool) {
	if outdated {
		in.outdatedAt.CompareAndSwap(0, max(in.usage.Data(), 1))
	} else {
		in.outdatedAt.Store(0)
	}
}

// Outdated returns the argument of SetOutdated.
func (in *Intake) Outdated() bool { return in.outdatedAt.Load() != 0 }
