package memory

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Group is the state of one partition. Its methods take no lock.
type Group interface {
	// Replicas returns the replicas of the partition's Raft group; nil: this node has none of them.
	Replicas() []raftgroup.Replica
	// Stalled reports whether the partition is applying a long entry, which keeps its table locked.
	Stalled() bool
}

// Admission estimates what the writes to one partition will add, and reserves that memory from the proposal
// of an entry until it is applied. Without reservations, a pipeline could propose any number of writes
// before the first one is applied and counted.
//
// Except for HasReservations, its methods need the lock that orders the writes of the partition.
type Admission struct {
	limiter   *Limiter
	group     Group
	commands  *command.Table
	estimator *command.Estimator

	queue []Reservation // in the order of the proposals
	first int           // index of the oldest reservation in queue
	bytes int64         // sum of all reservations
	count atomic.Int32  // may be read without the lock
}

// Reservation is the memory that a proposed entry will need.
type Reservation struct {
	active             bool  // false: there is no memory limit
	proposed, computed int64 // bytes; see Limiter
	timestamp          int64 // of the entry, which identifies it when it is applied
	at                 int64 // the node's time of the proposal
}

// NewAdmission returns the Admission of a partition whose entries have these commands.
func (l *Limiter) NewAdmission(group Group, commands *command.Table) *Admission {
	estimator := command.NewEstimator(commands)
	estimator.Compresses = l.Usage.Compresses()
	return &Admission{limiter: l, group: group, commands: commands, estimator: estimator}
}

// NeedsEstimate reports whether a write to standalone partitions must pass Estimate and Limiter.Admit. A single short
// SET need not. entries is the write's number of entries, and first is its entry for this partition.
func (a *Admission) NeedsEstimate(first []byte, entries int) bool {
	limit := a.limiter.Usage.Limit()
	if limit < MinLimit {
		return false
	}
	return entries > 1 || a.limiter.UnderPressure() || int64(len(first)) > Slack(limit) || !a.estimator.Plain(first)
}

// Estimate adds to sum what an entry would add to the table of a standalone partition.
func (a *Admission) Estimate(sum *command.Growth, table *store.Table, entry []byte) {
	g := a.estimate(table, entry, 0)
	sum.Overdraft = max(sum.Overdraft, g.Overdraft)
	sum.Adds = sum.Adds || g.Adds
	sum.Offered = sum.Offered || g.Offered
	sum.Least += g.Least
}

func (a *Admission) estimate(table *store.Table, entry []byte, pending int64) command.Growth {
	// Behind a long entry, a lookup could block on a stripe.
	a.estimator.Overdrawn = a.limiter.overdrawn(a.group) > 0 && !a.group.Stalled()
	return a.estimator.Estimate(table, entry, pending)
}

// smallEntry is the size up to which the estimate of a plain entry does not read the table.
const smallEntry = 16 << 10

// AdmitProposal returns wal.ErrBusy if a write to a Raft group must wait for memory, here or on a follower,
// and ErrLimit if it is refused. Otherwise the caller passes the result to Reserve.
func (a *Admission) AdmitProposal(table *store.Table, entry []byte) (r Reservation, err error) {
	l := a.limiter
	if l.peers.AnyHasFlag(peers.OverMemory|peers.Pressure) && a.commands.Grows(entry) {
		if err := l.admitToFollowers(a.group.Replicas(), a.commands.IsCommit(entry)); err != nil {
			return r, err
		}
	}
	limit := l.Usage.Limit()
	if limit < MinLimit {
		return r, nil
	}
	if l.Usage.CancelsViews() {
		return r, errFreeing
	}
	// Behind a long entry, the estimate could block on a stripe, and reservations would delay other partitions.
	small := len(entry) <= smallEntry && a.bytes <= Slack(limit)/4 && a.estimator.Plain(entry)
	if !small && a.group.Stalled() {
		return r, wal.BusyError("the partition is executing a long write; try again, and look for it in SLOWLOG")
	}
	g := a.estimate(table, entry, a.bytes)
	if err := l.admitOverdraft(g.Overdraft, a.group); err != nil {
		return r, err
	}
	if !g.Adds {
		return Reservation{active: true}, nil
	}
	// The bound of a computed result is often far too high, so it delays only other such commands.
	pending := l.proposed.Load()
	if g.Computed > 0 {
		pending += l.computed.Load()
	}
	proposedByAll := l.proposed.Load()
	if l.Usage.IndexBytes() > 0 { // the other replicas' nodes may lead partitions with as many writes in flight
		proposedByAll *= int64(max(len(a.group.Replicas()), 1))
	}
	switch {
	case l.Usage.UnderPressure(), l.awaitsExpiry(), l.awaitsPurge(g.Least), farOver(l.Usage) && l.Evictor.CanEvict():
		return r, l.waitReason()
	case l.awaitsIndexes(proposedByAll):
		return r, errIndexing
	case pending > 0 && l.Usage.Data()+pending > limit+Slack(limit):
		return r, wal.BusyError("the writes in progress may use up memory-limit; try again, or raise it")
	case !l.fits(g.Least):
		return r, ErrLimit
	}
	return Reservation{active: true, proposed: int64(len(entry)), computed: g.Computed}, nil
}

// Reserve starts the reservation for an entry that has its timestamp, and is proposed at the time now.
func (a *Admission) Reserve(r Reservation, entry []byte, now int64) {
	if !r.active {
		return
	}
	r.timestamp = command.Timestamp(entry)
	r.at = now
	if a.first > len(a.queue)/2 {
		a.queue = a.queue[:copy(a.queue, a.queue[a.first:])]
		a.first = 0
	}
	a.queue = append(a.queue, r)
	a.account(&r, 1)
}

// account adds a reservation to the sums (sign 1), or subtracts it (sign -1).
func (a *Admission) account(r *Reservation, sign int64) {
	a.count.Add(int32(sign))
	a.bytes += sign * (r.proposed + r.computed)
	a.limiter.proposed.Add(sign * r.proposed)
	if r.computed != 0 {
		a.limiter.computed.Add(sign * r.computed)
	}
}

// HasReservations reports whether Applied or Expire can have an effect. It needs no lock.
func (a *Admission) HasReservations() bool { return a.count.Load() != 0 }

// endWhile ends the oldest reservations, as long as ended returns true.
func (a *Admission) endWhile(ended func(r *Reservation) bool) {
	for ; a.first < len(a.queue) && ended(&a.queue[a.first]); a.first++ {
		a.account(&a.queue[a.first], -1)
	}
}

// Applied ends the reservations of the writes in an entry, and those of earlier proposals that were lost.
func (a *Admission) Applied(entry []byte) {
	for write := range command.Members(entry) {
		if len(write) < command.HeaderBytes {
			continue
		}
		timestamp := command.Timestamp(write)
		found := false
		a.endWhile(func(r *Reservation) bool {
			if found || r.timestamp > timestamp {
				return false
			}
			found = r.timestamp == timestamp
			return true
		})
	}
}

// reservedForMs is when a reservation ends although no entry was applied: its proposal is probably lost.
const reservedForMs = 10_000

// Expire ends the reservations whose entries will probably not be applied: the old ones, or all of them if
// this node no longer leads the partition.
func (a *Admission) Expire(now int64, leads bool) {
	a.endWhile(func(r *Reservation) bool { return !leads || r.at < now-reservedForMs || r.at > now })
}
