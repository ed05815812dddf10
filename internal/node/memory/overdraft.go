package memory

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Some writes may add data beyond the memory limit, as in Redis. The budget of the process stops them instead, in
// this order as its free memory shrinks:
//
//	a quarter of the headroom   scripts that have written already, or have the flag allow-oom
//	an eighth                   command.OrdinaryOverdraft, such as an XREADGROUP of new entries
//	nothing                     command.RecoveryOverdraft, such as XAUTOCLAIM
//
// Ordinary writes can fill a node up to the first threshold. The gaps let consumers drain a queue on such a node,
// and recover the entries that they have failed to acknowledge.

// ErrBudgetShort delays a write that adds data while the budget is short, here or on a follower. Maintenance often
// frees memory, but may fail to. So the caller must return ErrLimit instead if this error persists.
const ErrBudgetShort = wal.BusyError("a node is short of memory, and is trying to free some; try again, " +
	"delete something, or raise memory-limit or the limit of the container")

// waitReason returns the error for a write that must wait because of UnderPressure.
func (l *Limiter) waitReason() error {
	if l.Usage.Budget().Room() < 0 {
		return ErrBudgetShort
	}
	return errFreeing
}

// overdrawn returns how many of the last two thresholds a node has passed. It considers this node and the replicas
// of group, which may be nil.
func (l *Limiter) overdrawn(group Group) (thresholds int) {
	budget := l.Usage.Budget()
	switch room := budget.Room(); {
	case room < -budget.Headroom()/4:
		thresholds = 2
	case room < -budget.Headroom()/8:
		thresholds = 1
	}
	// A full table stops the same writes, at 93 and 96 percent of its addresses.
	thresholds = max(thresholds, min(int(l.TableOccupancy.Load()-store.FullOccupancy)/3, 2))
	if group == nil || !l.peers.AnyHasFlag(peers.OverMemory) {
		return thresholds
	}
	for _, other := range group.Replicas() {
		step := l.peers.Flags(other.Node) & peers.MemoryStep >> peers.StepShift
		thresholds = max(thresholds, int(step)-largestStep)
	}
	return thresholds
}

// admitOverdraft returns an error if the budget has no room for a write to which the memory limit does not apply.
func (l *Limiter) admitOverdraft(overdraft command.Overdraft, group Group) error {
	switch {
	case overdraft == command.NoOverdraft:
		return nil
	case overdraft == command.RecoveryOverdraft && l.overdrawn(group) < 2, l.overdrawn(group) < 1:
		return nil
	case l.Evictor.CanEvict():
		return errFreeing
	}
	return ErrBudgetShort // a burst of replies may have caused the shortage, and ends soon
}
