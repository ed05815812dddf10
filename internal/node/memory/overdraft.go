package memory

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// As in Redis, some writes may add data even when the node is above its memory limit. We call this
// an overdraft. Such writes are bounded instead by the process budget, the memory that the
// container or machine allows the whole process. The budget keeps a reserve called headroom (see
// footprint.Budget.Headroom), and each kind of write is stopped when only a certain part of it is
// still free:
//
//	free headroom   writes that are stopped
//	1/4             scripts that have already written something or have the allow-oom flag
//	1/8             command.OrdinaryOverdraft, such as an XREADGROUP that reads new entries
//	none            command.RecoveryOverdraft, such as XAUTOCLAIM
//
// Ordinary writes can fill a node up to the first threshold. The gaps between the thresholds ensure
// that consumers can still drain a queue on such a node, and can recover the entries that they
// failed to acknowledge.

// ErrBudgetShort delays a write that adds data while the process budget is short, on this node or
// on a follower. Maintenance often frees enough memory, but that is not guaranteed, so the caller
// must return ErrLimit instead if this error persists.
const ErrBudgetShort = wal.BusyError("a node is short of memory and is trying to free some; try again, " +
	"delete some keys, or raise memory-limit or the container's limit")

// waitReason returns the error for a write that has to wait because UnderPressure is true.
func (l *Limiter) waitReason() error {
	if l.Usage.Budget().Available() < 0 {
		return ErrBudgetShort
	}
	return errFreeing
}

// overdrawn returns how many of the last two thresholds in the table above have been crossed (0, 1
// or 2). The result is the maximum over this node and the nodes that host replicas of group. group
// may be nil.
func (l *Limiter) overdrawn(group Group) (thresholds int) {
	budget := l.Usage.Budget()
	// Available is zero at the first threshold, where a quarter of the headroom is free, and
	// negative beyond it.
	switch free := budget.Available(); {
	case free < -budget.Headroom()/4:
		thresholds = 2
	case free < -budget.Headroom()/8:
		thresholds = 1
	}
	// A nearly full table stops the same two kinds of writes, at 93% and 96% of its address space.
	thresholds = max(thresholds, min(int(l.TableOccupancy.Load()-store.FullOccupancy)/3, 2))
	if group == nil || !l.peers.AnyHasFlag(peers.OverMemory) {
		return thresholds
	}
	// Peers report their own result as a step above largestStep (see Limiter.Flags).
	for _, replica := range group.Replicas() {
		step := l.peers.Flags(replica.Node) & peers.MemoryStep >> peers.StepShift
		thresholds = max(thresholds, int(step)-largestStep)
	}
	return thresholds
}

// admitOverdraft returns an error if the process budget cannot accommodate a write that is exempt
// from the memory limit.
func (l *Limiter) admitOverdraft(overdraft command.Overdraft, group Group) error {
	switch {
	case overdraft == command.NoOverdraft:
		return nil
	case overdraft == command.RecoveryOverdraft && l.overdrawn(group) < 2, l.overdrawn(group) < 1:
		return nil
	case l.Evictor.CanEvict():
		return errFreeing
	}
	// Delay the write rather than reject it, because the shortage may be due to a short burst of
	// replies.
	return ErrBudgetShort
}
