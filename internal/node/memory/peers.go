package memory

import (
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A node above its limit asks the leaders to evict a step: 2^n / stepsPerData of the data that they share
// with it. Bits 4 to 7 of its flags are n.
const (
	stepsPerData = 128
	largestStep  = 5 // n for a quarter

	// n also shows how full the node is.
	laggingStep  = 1 // the data is at least 16/15 of the limit
	overfullStep = 3 // 4/3
	// The two values above largestStep report Limiter.overdrawn. Older releases read them as largestStep.
)

// stepOf returns n from the flags of a peer.
func stepOf(flags uint16) byte { return min(byte(flags)>>peers.StepShift, largestStep) }

// Flags returns the state of this node's memory, which the node broadcasts to its peers.
func (l *Limiter) Flags() (flags uint16) {
	if l.Intake.Outdated() {
		return 0
	}
	evictionLags := farOver(l.Usage) && l.Evictor.enabled()
	if l.Usage.UnderPressure() || l.awaitsExpiry() || evictionLags || l.awaitsIndexes(0) {
		flags = peers.Pressure
	}
	if l.Clients.full() {
		flags |= peers.RepliesFull
	}
	if l.room.active() {
		flags |= peers.OverMemory
	}
	if thresholds := l.overdrawn(nil); thresholds > 0 && l.over() && !l.Evictor.CanEvict() {
		return flags | peers.OverMemory | uint16(largestStep+thresholds)<<peers.StepShift
	}
	if l.Expiry.pending() || !l.over() {
		return flags
	}
	data := max(l.Usage.Data(), 1)
	steps := max((data-l.Usage.Limit())*stepsPerData/data/4, 1) // a quarter of the excess
	n := bits.Len64(uint64(steps)) - 1
	return flags | peers.OverMemory | uint16(n)<<peers.StepShift
}

// SetMemoryLimit changes the memory limit, in bytes; 0: none.
func (l *Limiter) SetMemoryLimit(bytes int64) {
	before := l.Usage.SetLimit(bytes)
	if before > 0 && (bytes == 0 || bytes > before) {
		l.flagsValidAt.Store(new(time.Now().Add(flagsDelay)))
	} else if bytes != before {
		l.flagsValidAt.Store(nil) // a peer that is full at a higher limit is also full at a lower one
	}
	if l.OnChange != nil {
		l.OnChange()
	}
}

// flagsDelay is the time that the peers get to report their memory after a limit was raised.
const flagsDelay = 500 * time.Millisecond

// flagsOutdated reports whether the peers' flags may still be about a lower limit. CONFIG SET at a client
// port raises the limit on all nodes together, and the client's next write may arrive before their new flags.
func (l *Limiter) flagsOutdated() bool { return isAhead(l.flagsValidAt.Load()) }

// PlacementFull reports whether another node with a replica of a partition has reported that its
// memory is full. A node without a replica can then refuse a write before the leader does.
func (l *Limiter) PlacementFull(partition int) bool {
	if !l.peers.AnyHasFlag(peers.OverMemory) || l.flagsOutdated() || l.Evictor.enabled() {
		return false
	}
	view := l.view()
	if view == nil || partition >= len(view.Placements) {
		return false
	}
	for _, r := range view.Placements[partition].Target {
		if l.peers.HasFlag(r.Node, peers.OverMemory) {
			return true
		}
	}
	return false
}

// FollowersRefuse is Refuses for the other replicas of a partition that this node leads.
func (l *Limiter) FollowersRefuse(group Group) bool {
	return l.peers.AnyHasFlag(peers.OverMemory) && l.admitToFollowers(group.Replicas(), false) == ErrLimit
}

// admitToFollowers returns ErrLimit or wal.ErrBusy if some of the replicas cannot take more data.
// checked is set for the commit of a script or transaction, which has passed FollowersRefuse or is exempt
// from it. Such a write may exceed the limits of the followers by a third.
func (l *Limiter) admitToFollowers(replicas []raftgroup.Replica, checked bool) (err error) {
	if l.flagsOutdated() {
		return nil
	}
	evicts := l.Evictor.freesMemory()
	for _, other := range replicas {
		flags := l.peers.Flags(other.Node)
		full := flags&peers.OverMemory != 0 && !evicts
		overfull := stepOf(flags) >= overfullStep && !l.belowMinimum()
		switch {
		case full && l.Expiry.outdatesFlags():
			err = errFreeing
		case full && (!checked || overfull):
			l.Refused.Add(1)
			return ErrLimit
		case full && l.Evictor.enabled(): // nothing can be evicted, so waiting would not help
		case full && flags&peers.Pressure != 0:
			err = ErrBudgetShort
		case flags&peers.Pressure != 0, evicts && stepOf(flags) >= laggingStep:
			err = wal.BusyError("a follower has reached its memory-limit, and is freeing memory; try again, or raise it")
		}
	}
	return err
}
