package memory

import (
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Leaders enforce the memory limit on behalf of their followers, because a follower cannot reject a
// committed write. Each node therefore broadcasts the state of its memory as a set of flags (see
// Limiter.Flags).
//
// A node that is above its limit asks its leaders to evict a certain amount, called a step. It
// encodes the size of the step as an exponent n in bits 4 to 7 of its flags. The step is the
// fraction 2^n/stepsPerData of the data that the node shares with the leader.
//
// For example, a node with 1,280 MiB of data and a limit of 1,024 MiB has an excess of 20% of its
// data. It requests a quarter of that, which is about 6/128. Rounding down to a power of two gives
// 4/128, so it reports n = 2, and each leader evicts 1/32 of the shared data.
const (
	stepsPerData = 128
	largestStep  = 5 // the n that requests a quarter of the data

	// Because n grows with the excess, leaders also use it to tell how full the node is.
	laggingStep  = 1 // the data is at least 16/15 of the limit
	overfullStep = 3 // the data is at least 4/3 of the limit
	// The two values above largestStep encode the result of Limiter.overdrawn.
)

// stepOf extracts the exponent n from a peer's flags.
func stepOf(flags uint16) byte { return min(byte(flags)>>peers.StepShift, largestStep) }

// Flags returns the memory state that this node broadcasts to its peers. Leaders react to
// peers.Pressure by delaying writes, to peers.OverMemory by evicting keys or rejecting writes, and
// to peers.RepliesFull by not storing more large replies. A node whose replicas have fallen behind
// (see FollowerAdmission.SetOutdated) does not report anything.
func (l *Limiter) Flags() (flags uint16) {
	if l.Follower.Outdated() {
		return 0
	}
	evictionLags := farOver(l.Usage) && l.Evictor.Enabled()
	if l.Usage.UnderPressure() || l.awaitsExpiry() || evictionLags || l.awaitsIndexes(0) {
		flags = peers.Pressure
	}
	if l.Clients.full() {
		flags |= peers.RepliesFull
	}
	if l.Evictor.pending.active() {
		flags |= peers.OverMemory
	}
	// Some writes, such as XREADGROUP, may exceed the limit until the whole process runs short of
	// memory. They are stopped at one of two thresholds (see overdraft.go). If eviction cannot
	// help, report how many of these have been crossed in place of a step.
	if thresholds := l.overdrawn(nil); thresholds > 0 && l.over() && !l.Evictor.CanEvict() {
		return flags | peers.OverMemory | uint16(largestStep+thresholds)<<peers.StepShift
	}
	if l.Expiry.pending() || !l.over() {
		return flags
	}
	data := max(l.Usage.Data(), 1)
	steps := max((data-l.Usage.Limit())*stepsPerData/data/4, 1) // request a quarter of the excess
	// n is the base-2 logarithm of steps, rounded down.
	n := bits.Len64(uint64(steps)) - 1
	return flags | peers.OverMemory | uint16(n)<<peers.StepShift
}

// SetMemoryLimit changes the memory limit, in bytes. Zero means no limit.
func (l *Limiter) SetMemoryLimit(bytes int64) {
	before := l.Usage.SetLimit(bytes)
	if before > 0 && (bytes == 0 || bytes > before) {
		l.flagsValidAt.Store(new(time.Now().Add(flagsDelay)))
	} else if bytes != before {
		l.flagsValidAt.Store(nil) // a peer that was full is still full at a lower limit
	}
	if l.OnChange != nil {
		l.OnChange()
	}
}

// flagsDelay is the time that peers are given to report their new memory state, for example after
// the limit was raised.
const flagsDelay = 500 * time.Millisecond

// flagsOutdated reports whether the peers' flags may still reflect a previous, lower limit. CONFIG
// SET on a client port raises the limit on all nodes together, but the client's next write can
// arrive before their updated flags do.
func (l *Limiter) flagsOutdated() bool { return inFuture(l.flagsValidAt.Load()) }

// PlacementFull reports whether another node that hosts a replica of the partition has reported
// that its memory is full. It lets a node without a replica reject a write early, instead of
// forwarding it to the leader.
func (l *Limiter) PlacementFull(partition int) bool {
	if !l.peers.AnyHasFlag(peers.OverMemory) || l.flagsOutdated() || l.Evictor.Enabled() {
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

// FollowerFull is like Full, but checks the followers of a partition that this node leads.
func (l *Limiter) FollowerFull(group Group) bool {
	return l.peers.AnyHasFlag(peers.OverMemory) && l.admitToFollowers(group.Replicas(), false) == ErrLimit
}

// admitToFollowers checks whether the given replicas can accept more data, based on the flags that
// their nodes have reported. It returns ErrLimit if the write is rejected, and an error that
// matches wal.ErrBusy if it must wait.
//
// checked is true for the commit of a script or transaction, which has either passed
// FollowerFull already or is exempt from that check. Such a write may exceed a
// follower's limit by up to a third.
func (l *Limiter) admitToFollowers(replicas []raftgroup.Replica, checked bool) (err error) {
	if l.flagsOutdated() {
		return nil
	}
	evicts := l.Evictor.tryEvict()
	for _, replica := range replicas {
		flags := l.peers.Flags(replica.Node)
		full := flags&peers.OverMemory != 0 && !evicts
		overfull := stepOf(flags) >= overfullStep && !l.belowMinimum()
		switch {
		case full && l.Expiry.peerFlagsMayBeStale():
			err = errFreeing
		case full && (!checked || overfull):
			return ErrLimit
		case full && l.Evictor.Enabled(): // nothing can be evicted, so waiting would not help
		case full && flags&peers.Pressure != 0:
			err = ErrBudgetShort
		case flags&peers.Pressure != 0, evicts && stepOf(flags) >= laggingStep:
			err = wal.BusyError("a follower has reached its memory-limit and is freeing memory; try again, " +
				"or raise memory-limit")
		}
	}
	return err
}
