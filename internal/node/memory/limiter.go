package memory

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// ErrLimit is returned for a write that would add data to a node that has reached its memory limit.
// The write was not executed.
var ErrLimit = errors.New(
	"a node with a replica of this partition has reached its memory limit, or the partition has reached " +
		"its maximum size; delete some keys, or raise memory-limit or the container's limit on that node")

// MinLimit is the smallest memory limit, in bytes, that allows any data. Applications set a lower
// value, as in "maxmemory 1", to make the server reject all writes that add data.
const MinLimit = 1 << 20

// Slack returns the number of bytes by which the data may exceed limit before writes have to wait
// for the evictor. A write of at most this size counts as small, and is exempt from most size
// checks.
func Slack(limit int64) int64 { return limit / 32 }

// Ceiling returns the size up to which a single large write may grow the data without relying on
// eviction. It is 5/4 of the limit, or less if the process budget cannot accommodate that. It is
// always at least twice the slack above the limit, so that a follower can catch up with a leader
// that is full. For the same reason, it rises with a stretched budget.
func Ceiling(usage *store.Memory) int64 {
	limit := usage.StretchedLimit()
	affordable := usage.Data() + usage.Budget().Available()
	return min(max(affordable, limit+2*Slack(limit)), limit+limit/4)
}

// farOver reports whether the data exceeds the limit by more than the slack.
func farOver(usage *store.Memory) bool {
	limit := usage.Limit()
	return limit > 0 && usage.Data() > limit+Slack(limit)
}

// Limiter decides whether a node has enough memory for more data. Each node has one Limiter, which
// also holds the other components of this package.
//
// It enforces two bounds. The memory limit applies to the data, and is soft: the data may exceed it
// by Slack while eviction catches up, and a single large write may reach the Ceiling. The process
// budget is the memory that the container or machine allows the whole process. A write that adds
// data first passes Full and then Admit (or Admission.AdmitProposal), which may also make
// it wait. See the package documentation for details.
type Limiter struct {
	Usage    *store.Memory // the limit and the current size of the data
	Expiry   *Expiry
	Evictor  *Evictor
	Clients  *ClientBudget
	Follower *FollowerAdmission
	// OnChange, if not nil, is called when the result of Flags may have changed, so that the node
	// can broadcast it immediately.
	OnChange func()

	// TableOccupancy is the highest store.Table.Occupancy of any table on this node, which is the
	// percentage of its address space that the table uses. The sweeper updates it.
	TableOccupancy atomic.Int64
	// Rejected is the number of writes rejected at the memory limit. The Limiter does not update it,
	// because it may reject one write several times, or several writes in one entry. The code that
	// gives a write its final error counts it.
	Rejected atomic.Uint64

	partitions Partitions
	backlogs   backlogs

	// These fields count the bytes that writes in progress are expected to add: the sizes of
	// proposed entries, upper bounds for the results that those entries compute, and the claims of
	// running scripts.
	proposed, computed, scripts atomic.Int64

	peers *peers.States
	view  func() *meta.State

	// flagsValidAt is the time by which the peers should have reported their memory state after the
	// limit was raised.
	flagsValidAt atomic.Pointer[time.Time] // nil if the last change lowered the limit
}

// New returns a Limiter for the given data. Eviction is disabled until Evictor.SetEviction is
// called. states provides the flags that the other nodes have reported, and view returns the meta
// group's state, or nil if it is not known.
func New(usage *store.Memory, parts Partitions, states *peers.States, view func() *meta.State) *Limiter {
	expiry := &Expiry{Wanted: make(chan struct{}, 1), usage: usage, partitions: parts}
	evictor := &Evictor{
		usage: usage, expiry: expiry, partitions: parts, peers: states, view: view,
		wake: make(chan struct{}, 1), targets: map[ring.NodeID]peerTarget{},
	}
	return &Limiter{
		Usage: usage, Expiry: expiry, Evictor: evictor, Clients: &ClientBudget{peers: states},
		Follower: &FollowerAdmission{usage: usage}, partitions: parts, peers: states, view: view,
	}
}

// over reports whether this node has reached its memory limit or one of its tables is full.
func (l *Limiter) over() bool { return l.Usage.Over() || l.TableFull() || l.belowMinimum() }

// TableFull reports whether a table has reached its maximum size, which is determined by its
// address space. Eviction does not help in that case.
func (l *Limiter) TableFull() bool { return l.TableOccupancy.Load() >= store.FullOccupancy }

// freeAddressSpace estimates how many bytes a single write may add to the fullest table. It allows
// a margin beyond store.FullOccupancy, so that a script that has already started to write can
// finish.
func (l *Limiter) freeAddressSpace() int64 {
	const marginPercent = 2
	return (store.FullOccupancy + marginPercent - l.TableOccupancy.Load()) * (store.Capacity / 100)
}

// belowMinimum reports whether a limit is set but is below MinLimit. Such a limit rejects all
// growth, regardless of the size of the data.
func (l *Limiter) belowMinimum() bool {
	limit := l.Usage.Limit()
	return limit > 0 && limit < MinLimit
}

// Full reports whether the node has reached its limit and neither expiry nor eviction can help. It
// may evict keys on the calling goroutine, so the caller must not hold any lock.
func (l *Limiter) Full() bool {
	// LRU and LFU measure the age of keys in generations. Start the next one if it is overdue.
	if l.Usage.GenerationLate() && l.partitions.Ready() {
		l.Usage.NextGeneration(l.partitions.Tables())
	}
	if !l.over() {
		return false
	}
	freeing := !l.TableFull() && (l.Evictor.tryEvict() || l.Expiry.due())
	return !freeing && l.over() // check again, as the sweeper may have just freed memory
}

// awaitsExpiry reports whether writes that add data must wait for the sweeper to delete expired
// keys. If eviction is possible, they do not wait until the slack is used up.
func (l *Limiter) awaitsExpiry() bool {
	if !l.Usage.Over() {
		return false
	}
	mayUseSlack := !farOver(l.Usage) && l.Evictor.CanEvict()
	return !mayUseSlack && l.Expiry.pending()
}

// FullForReplay is like Full, but for writes that a standby replays from its source.
// These may grow the data up to the ceiling, because the source may be running at the same limit
// and its next write may be the eviction that frees the memory.
func (l *Limiter) FullForReplay() bool { return l.atHardLimit() && l.Full() }

// atHardLimit reports whether not even a replayed write may add data.
func (l *Limiter) atHardLimit() bool {
	return l.TableFull() || l.belowMinimum() || l.Usage.Data() > Ceiling(l.Usage)
}

// Headroom returns the number of bytes that small writes may add without calling Full again. It is
// negative if the next write must do so.
func (l *Limiter) Headroom() int64 {
	limit := l.Usage.Limit()
	switch {
	case limit == 0:
		return math.MaxInt64
	case l.Evictor.Enabled():
		limit += Slack(limit) // beyond this, writers help the evictor
	}
	return limit - l.Usage.Data()
}

// UnderPressure reports whether writes that add data must wait for the sweeper, the evictor, the
// search indexes or table maintenance to catch up. Eviction can fall behind even though callers of
// Full help with it, because they help only for a bounded time.
func (l *Limiter) UnderPressure() bool {
	limit := l.Usage.Limit()
	if limit < MinLimit {
		return false
	}
	if l.Usage.UnderPressure() || l.awaitsIndexes(0) {
		return true
	}
	if !l.Usage.Over() {
		return false
	}
	// Eviction counts as lagging once the data has passed the ceiling despite it.
	evictionLags := l.Usage.Data() > Ceiling(l.Usage) && l.Evictor.CanEvict()
	return evictionLags || l.awaitsExpiry()
}

// errFreeing delays a write while the evictor or table maintenance is behind.
const errFreeing = wal.BusyError(
	"the node has reached memory-limit or its container's limit, and memory is being freed; try again, or " +
		"raise the limit")

// Admit decides whether a write to standalone partitions may proceed. growth is the sum of
// Admission.Estimate over the write's entries. Admit returns an error that matches wal.ErrBusy if
// the write must wait, and ErrLimit if it is rejected.
func (l *Limiter) Admit(growth command.Growth) error {
	switch {
	// Copy-on-write views of the tables have exhausted the process budget. Until they are closed,
	// even a deletion would use more memory.
	case l.Usage.CancelsViews() && !growth.Offered:
		return errFreeing
	case !growth.Adds:
		return l.admitOverdraft(growth.Overdraft, nil)
	case growth.Offered:
		// The write takes over a value that is already in memory. That value may be the cause of
		// the shortage, and only this write can release it, so the write must not wait.
		return nil
	case l.awaitsIndexes(0):
		return errIndexing
	case l.UnderPressure(), l.awaitsPurge(growth.Least):
		return l.waitReason()
	case !l.fits(growth.Least):
		return ErrLimit
	}
	return nil
}

// awaitsPurge reports whether a large write should wait until the memory of flushed keys has been
// freed, because fits might otherwise reject it needlessly.
func (l *Limiter) awaitsPurge(bytes int64) bool {
	if bytes <= Slack(l.Usage.Limit()) {
		return false
	}
	mayNotFit := bytes > l.Usage.Budget().Available() || l.Usage.Data()+bytes > Ceiling(l.Usage)
	return mayNotFit && l.Usage.AwaitsPurge()
}

// fits reports whether the data may grow by the given number of bytes.
// A small amount fits unless a table has run out of address space. A larger amount must
// fit in the process budget, and must either stay below the ceiling or be offset by eviction. In
// the latter case, it must leave a quarter of the limit for other keys.
func (l *Limiter) fits(bytes int64) bool {
	limit := l.Usage.Limit()
	switch {
	// The cases with an empty body reject the write, after the switch.
	case bytes >= l.freeAddressSpace():
	case bytes <= Slack(limit):
		return true
	case bytes > l.Usage.Budget().Available(): // eviction would free the memory too late
	case l.Usage.Data()+bytes <= Ceiling(l.Usage):
		return true
	case l.Evictor.Enabled() && bytes <= limit/4*3 && l.Evictable() >= l.Usage.Data()+bytes-limit:
		return true
	}
	return false
}

// Evictable estimates the total size, in bytes, of the keys that the eviction policy allows to be
// evicted.
func (l *Limiter) Evictable() (bytes int64) {
	policy := l.Evictor.policy.Load()
	if policy == nil {
		return 0
	}
	for _, table := range l.partitions.Tables() {
		if st := table.Stats(); st.Entries > 0 {
			bytes += st.Data / int64(st.Entries) * int64(policy.eligible(&st))
		}
	}
	return bytes
}

// growthWithoutLimit applies when there is no memory limit. A single write may then add as many
// bytes as the data currently occupies, plus this amount.
const growthWithoutLimit = 1 << 30

// MaxGrowth returns the number of bytes that a write submitted now may add, for use as
// command.Limits.Growth. The data may grow up to the ceiling. If eviction is possible, the write
// may add more, because its result can displace other keys.
func (l *Limiter) MaxGrowth() int64 {
	limit := l.Usage.Limit()
	used := l.Usage.Data()
	if limit < MinLimit { // either no limit, or one that rejects all growth anyway
		return used + growthWithoutLimit
	}
	minGrowth := Slack(limit)
	if l.Evictor.CanEvict() {
		minGrowth = limit / 4 * 3
	}
	// A result needs memory twice, because it is computed first and then stored.
	affordable := max(l.Usage.Budget().Available()/2, Slack(limit))
	affordable = min(affordable, max(l.freeAddressSpace()/2, MinLimit))
	return min(max(Ceiling(l.Usage)-used, minGrowth), affordable)
}

// A Claim is memory that is set aside for the writes that a running script or transaction will
// commit. The zero value is an empty claim.
type Claim struct{ bytes int64 }

// SetClaim changes the size of c to the given number of bytes. Zero releases the claim. SetClaim
// returns false, and leaves c unchanged, if the claims of all scripts together would not fit. A
// small claim always succeeds, so that the limit never aborts an ordinary script halfway through.
func (l *Limiter) SetClaim(c *Claim, bytes int64) bool {
	if limit := l.Usage.Limit(); limit < MinLimit || bytes <= Slack(limit) {
		bytes = 0
	}
	delta := bytes - c.bytes
	if delta == 0 {
		return true
	}
	if total := l.scripts.Add(delta); delta > 0 && !l.fits(total) {
		l.scripts.Add(-delta)
		return false
	}
	c.bytes = bytes
	return true
}

const (
	// budgetTick is how often Maintain checks the process budget.
	budgetTick = 100 * time.Millisecond
	// ticksBeforeLowering is the number of ticks for which the budget may stay short, with writes
	// waiting, before the limit is lowered.
	ticksBeforeLowering = 4
)

// Maintain runs table maintenance until ctx is canceled. It returns free memory to the operating
// system as fast as writes allocate new memory.
//
// If the process budget remains short despite this, Maintain lowers the memory limit. A node with
// an eviction policy then evicts keys, and any other node rejects writes. The limit is restored
// once the shortage is over.
func (l *Limiter) Maintain(ctx context.Context, schedule *timeutil.Schedule) {
	budget := l.Usage.Budget()
	tick := schedule.Next(budgetTick)
	for shortTicks := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.Usage.Due():
		case <-tick:
			tick = schedule.Next(budgetTick)
			l.Expiry.recordFlushes()
			shortTicks++
			if budget.Level() < footprint.Short {
				shortTicks = 0
				l.Usage.RestoreLimit()
			}
		}
		l.Usage.Maintain(l.partitions.Tables())
		if shortTicks > ticksBeforeLowering {
			shortTicks = 0
			l.Compact()
			l.Usage.LowerLimit()
			l.Evictor.Wake()
		}
	}
}

// Compact returns the free memory in all tables to the operating system. It does nothing during
// recovery.
func (l *Limiter) Compact() {
	if !l.partitions.Ready() {
		return
	}
	for _, table := range l.partitions.Tables() {
		table.Compact()
	}
}
