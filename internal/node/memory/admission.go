package memory

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Group provides the state of one partition. Its methods must not acquire locks.
type Group interface {
	// Replicas returns the replicas of the partition's Raft group, or nil if this node does not
	// host one of them.
	Replicas() []raftgroup.Replica
	// Stalled reports whether the partition is applying a long-running entry, which keeps its table
	// locked.
	Stalled() bool
}

// Admission decides whether writes to one partition fit within the memory limit. It estimates how
// much each write will add, and reserves that amount from the time the entry is proposed until it
// is applied. Without reservations, a pipelining client could propose any number of writes before
// the first one shows up in the size of the data.
//
// The limit is soft, and the data may exceed it by 1/32, which is called the slack. For example,
// with 1,000 MiB of data and a limit of 1,024 MiB, a new write waits while more than 56 MiB is
// reserved.
//
// An estimate is a command.Growth. Adds reports whether the write can add data, Least is the growth
// that is known in advance, and Computed is an upper bound for results that the commands will
// compute. Offered marks a write whose value is already in memory. Overdraft marks one that, as in
// Redis, may exceed the limit as long as the process budget (the memory of the container or
// machine) allows it.
//
// A leader calls AdmitProposal and Reserve for each proposal, and Applied for each applied entry.
// Except for HasReservations, all methods must be called with the lock that orders the partition's
// writes held.
type Admission struct {
	limiter   *Limiter
	group     Group
	commands  *command.Table
	estimator *command.Estimator

	queue []Reservation // in proposal order
	first int           // index in queue of the oldest live reservation
	bytes int64         // total size of the live reservations
	count atomic.Int32  // number of live reservations; may be read without the lock
}

// A Reservation is memory that is set aside for an entry that has been proposed but not yet
// applied.
type Reservation struct {
	active bool // false if there is no memory limit
	// proposed is the size of the entry, and computed is an upper bound for the results that its
	// commands will compute. Both are in bytes.
	proposed, computed int64
	timestamp          int64 // the entry's timestamp, which identifies it in Applied
	proposedAt         int64 // local time of the proposal
}

// NewAdmission returns an Admission for one partition. The commands table is used to decode the
// partition's entries.
func (l *Limiter) NewAdmission(group Group, commands *command.Table) *Admission {
	estimator := command.NewEstimator(commands)
	estimator.Compresses = l.Usage.Compresses()
	return &Admission{limiter: l, group: group, commands: commands, estimator: estimator}
}

// NeedsEstimate reports whether a write to standalone partitions has to go through Estimate and
// Limiter.Admit. It provides a fast path for common writes such as a single small SET. The write
// consists of the given number of entries, and first is its entry for this partition.
func (a *Admission) NeedsEstimate(first []byte, entries int) bool {
	limit := a.limiter.Usage.Limit()
	if limit < MinLimit {
		return false
	}
	isSmall := entries == 1 && int64(len(first)) <= Slack(limit) && a.estimator.Plain(first)
	return !isSmall || a.limiter.UnderPressure()
}

// Estimate estimates how much entry would add to the table of a standalone partition, one that does
// not use Raft, and accumulates the result in sum.
func (a *Admission) Estimate(sum *command.Growth, table *store.Table, entry []byte) {
	g := a.estimate(table, entry, 0)
	sum.Overdraft = max(sum.Overdraft, g.Overdraft)
	sum.Adds = sum.Adds || g.Adds
	sum.Offered = sum.Offered || g.Offered
	sum.Least += g.Least
}

func (a *Admission) estimate(table *store.Table, entry []byte, pending int64) command.Growth {
	// Do not let the estimator look up keys in a stalled partition, where it could block on a lock
	// stripe.
	a.estimator.Overdrawn = a.limiter.overdrawn(a.group) > 0 && !a.group.Stalled()
	return a.estimator.Estimate(table, entry, pending)
}

// smallEntry is the size up to which a plain entry, a single operation that adds no more data than
// its own length, is estimated without reading the table.
const smallEntry = 16 << 10

// AdmitProposal decides whether entry may be proposed to the partition's Raft group, taking into
// account the memory of both this node and the followers. It returns an error that matches
// wal.ErrBusy if the write must wait, and ErrLimit if the write is rejected. On success, the caller
// must pass the result to Reserve.
func (a *Admission) AdmitProposal(table *store.Table, entry []byte) (r Reservation, err error) {
	l := a.limiter
	// Check the followers only if some peer has reported a shortage and the entry can add data.
	if l.peers.AnyHasFlag(peers.OverMemory|peers.Pressure) && a.commands.Grows(entry) {
		if err := l.admitToFollowers(a.group.Replicas(), a.commands.IsCommit(entry)); err != nil {
			return r, err
		}
	}
	limit := l.Usage.Limit()
	if limit < MinLimit {
		return r, nil
	}
	// Copy-on-write views of the tables have exhausted the process budget. Until they are closed,
	// even a deletion would use more memory.
	if l.Usage.CancelsViews() {
		return r, errFreeing
	}
	// While a long-running entry is being applied, admit only small writes. Estimating other writes
	// could block on a lock stripe, and their reservations would pile up and delay writes to other
	// partitions.
	small := len(entry) <= smallEntry && a.bytes <= Slack(limit)/4 && a.estimator.Plain(entry)
	if !small && a.group.Stalled() {
		return r, wal.BusyError("the partition is busy executing a long-running write; try again, and " +
			"check SLOWLOG to identify that write")
	}
	g := a.estimate(table, entry, a.bytes)
	if err := l.admitOverdraft(g.Overdraft, a.group); err != nil {
		return r, err
	}
	if !g.Adds {
		// The write does not add data, but later writes may still have to allow for its result. For
		// example, RENAME has a computed bound for the edits that follow it.
		return Reservation{active: true, computed: g.Computed}, nil
	}
	// The upper bound for a computed result is often far too high, so these bounds delay only other
	// commands that compute their results.
	pending := l.proposed.Load()
	if g.Computed > 0 {
		pending += l.computed.Load()
	}
	proposedByAll := l.proposed.Load()
	// Search indexes multiply the cost of a write, so also allow for the writes that other nodes
	// have in flight. Assume that each replica's node has as many as this one.
	if l.Usage.IndexBytes() > 0 {
		proposedByAll *= int64(max(len(a.group.Replicas()), 1))
	}
	switch {
	// Wait if memory is about to be freed by table maintenance, by the removal of expired or
	// flushed keys, or by eviction.
	case l.Usage.UnderPressure(), l.awaitsExpiry(), l.awaitsPurge(g.Least), farOver(l.Usage) && l.Evictor.CanEvict():
		return r, l.waitReason()
	case l.awaitsIndexes(proposedByAll):
		return r, errIndexing
	case pending > 0 && l.Usage.Data()+pending > limit+Slack(limit):
		return r, wal.BusyError("writes in progress may use up memory-limit; try again, or raise memory-limit")
	case !l.fits(g.Least):
		return r, ErrLimit
	}
	return Reservation{active: true, proposed: int64(len(entry)), computed: g.Computed}, nil
}

// Reserve starts the reservation r for an entry that is proposed at local time now. The entry's
// timestamp must already be set.
func (a *Admission) Reserve(r Reservation, entry []byte, now int64) {
	if !r.active {
		return
	}
	r.timestamp = command.Timestamp(entry)
	r.proposedAt = now
	// Compact the queue once more than half of it consists of released reservations.
	if a.first > len(a.queue)/2 {
		a.queue = a.queue[:copy(a.queue, a.queue[a.first:])]
		a.first = 0
	}
	a.queue = append(a.queue, r)
	a.account(&r, 1)
}

// account adds r to the totals if sign is 1, and subtracts it if sign is -1.
func (a *Admission) account(r *Reservation, sign int64) {
	a.count.Add(int32(sign))
	a.bytes += sign * (r.proposed + r.computed)
	a.limiter.proposed.Add(sign * r.proposed)
	if r.computed != 0 {
		a.limiter.computed.Add(sign * r.computed)
	}
}

// HasReservations reports whether there are any reservations for Applied or Expire to release. It
// may be called without the lock.
func (a *Admission) HasReservations() bool { return a.count.Load() != 0 }

// releaseWhile releases reservations, oldest first, for as long as shouldRelease returns true.
func (a *Admission) releaseWhile(shouldRelease func(r *Reservation) bool) {
	for ; a.first < len(a.queue) && shouldRelease(&a.queue[a.first]); a.first++ {
		a.account(&a.queue[a.first], -1)
	}
}

// Applied releases the reservations for the writes in an applied entry. It also releases all older
// reservations, because entries are applied in order and their proposals must have been lost.
func (a *Admission) Applied(entry []byte) {
	for write := range command.Members(entry) {
		if len(write) < command.HeaderBytes {
			continue
		}
		timestamp := command.Timestamp(write)
		found := false
		a.releaseWhile(func(r *Reservation) bool {
			// Several writes can share a timestamp, so release only the first reservation that
			// matches.
			if found || r.timestamp > timestamp {
				return false
			}
			found = r.timestamp == timestamp
			return true
		})
	}
}

// reservationTimeoutMs is how long a reservation lasts if its entry is not applied. After that, we
// assume that the proposal was lost.
const reservationTimeoutMs = 10_000

// Expire releases the reservations whose entries will probably never be applied. These are the
// reservations older than reservationTimeoutMs, or all reservations if this node no longer leads
// the partition.
func (a *Admission) Expire(now int64, leads bool) {
	a.releaseWhile(func(r *Reservation) bool {
		// A proposal time in the future means that the clock has moved backward.
		return !leads || r.proposedAt < now-reservationTimeoutMs || r.proposedAt > now
	})
}
