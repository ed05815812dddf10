package memory

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// ErrLimit refuses a write that would add data to a node at its memory limit. Nothing was executed.
var ErrLimit = errors.New(
	"a node with a copy of this partition has reached its memory limit, or the partition its capacity; " +
		"delete something, or raise memory-limit or the limit of the container there")

// MinLimit is the smallest memory limit that allows any data, in bytes. Programs set less, such as
// maxmemory 1, to refuse all writes.
const MinLimit = 1 << 20

// Slack returns by how much the data may exceed a limit before writes wait for the evictor.
func Slack(limit int64) int64 { return limit / 32 }

// Ceiling returns the most data that a single large write may lead to without eviction: 5/4 of the limit, if
// the budget has room for that. It is always above the slack, so that a follower can catch up with a full leader.
func Ceiling(usage *store.Memory) int64 {
	limit := usage.Limit()
	affordable := usage.Data() + usage.Budget().Room()
	return min(max(affordable, limit+2*Slack(limit)), limit+limit/4)
}

// farOver reports whether the data exceeds the limit by more than the slack.
func farOver(usage *store.Memory) bool {
	limit := usage.Limit()
	return limit > 0 && usage.Data() > limit+Slack(limit)
}

// Limiter decides whether a node has memory for more data.
type Limiter struct {
	Usage   *store.Memory // the limit, and the size of the data
	Expiry  *Expiry
	Evictor *Evictor
	Clients *ClientBudget
	Intake  *Intake
	// OnChange is called when Flags may have changed, so that the node broadcasts them immediately. It may be nil.
	OnChange func()

	// TableOccupancy is the highest store.Table.Occupancy on this node. The sweeper updates it.
	TableOccupancy atomic.Int64
	Refused        atomic.Uint64 // counts the writes that were refused at the memory limit

	tables   Partitions
	room     wantedRoom // see EvictsFor
	backlogs backlogs

	// Bytes that writes will add: proposed entries, their computed results, and running scripts.
	proposed, computed, scripts atomic.Int64

	peers *peers.States
	view  func() *meta.State

	// flagsValidAt is when the peers have reported their memory after the limit was raised.
	flagsValidAt atomic.Pointer[time.Time] // nil: its last change has lowered it
}

// New returns a Limiter that evicts nothing until SetEviction is called. others has the flags of the other nodes,
// and view returns the state of the meta group, or nil.
func New(usage *store.Memory, parts Partitions, others *peers.States, view func() *meta.State) *Limiter {
	expiry := &Expiry{Wanted: make(chan struct{}, 1), usage: usage, partitions: parts}
	evictor := &Evictor{
		usage: usage, expiry: expiry, partitions: parts, peers: others, view: view,
		wake: make(chan struct{}, 1), targets: map[ring.NodeID]peerTarget{},
	}
	return &Limiter{
		Usage: usage, Expiry: expiry, Evictor: evictor, Clients: &ClientBudget{peers: others},
		Intake: &Intake{usage: usage}, tables: parts, peers: others, view: view,
	}
}

// over reports whether this node has reached its memory limit, or whether a table cannot grow any more.
func (l *Limiter) over() bool { return l.Usage.Over() || l.TableFull() || l.belowMinimum() }

// TableFull reports whether a table has reached its capacity. Eviction does not help then.
func (l *Limiter) TableFull() bool { return l.TableOccupancy.Load() >= store.FullOccupancy }

// freeAddresses estimates how many bytes a single write may add to the fullest table. It includes a margin
// beyond store.FullOccupancy, so that a script that has started to write can finish.
func (l *Limiter) freeAddresses() int64 {
	const marginPercent = 2
	return (store.FullOccupancy + marginPercent - l.TableOccupancy.Load()) * (store.Capacity / 100)
}

// belowMinimum reports whether the limit is below MinLimit. Such a limit refuses all growth,
// whatever the size of the data.
func (l *Limiter) belowMinimum() bool {
	limit := l.Usage.Limit()
	return limit > 0 && limit < MinLimit
}

// Full reports whether the node has reached its limit, and neither expiry nor eviction can help. It may evict
// keys itself, so the caller must hold no lock.
func (l *Limiter) Full() bool {
	if l.Usage.GenerationLate() && l.tables.Ready() {
		l.Usage.NextGeneration(l.tables.Tables())
	}
	if !l.over() {
		return false
	}
	freeing := !l.TableFull() && (l.Evictor.freesMemory() || l.Expiry.due())
	return !freeing && l.over() // the sweeper may just have freed memory
}

// awaitsExpiry reports whether writes that add data must wait for the sweeper. With eviction, they may first use
// the slack.
func (l *Limiter) awaitsExpiry() bool {
	if !l.Usage.Over() {
		return false
	}
	mayUseSlack := !farOver(l.Usage) && l.Evictor.CanEvict()
	return !mayUseSlack && l.Expiry.pending()
}

// Refuses is Full for a caller that refuses a write if the result is true. It counts the refusal.
func (l *Limiter) Refuses() bool {
	full := l.Full()
	if full {
		l.Refused.Add(1)
	}
	return full
}

// RefusesReplay is Refuses for the writes that a standby gets from its source. They may lead up to the
// ceiling, because the source may be at the same limit, and its next write may be the eviction.
func (l *Limiter) RefusesReplay() bool {
	atHardLimit := l.TableFull() || l.belowMinimum() || l.Usage.Data() > Ceiling(l.Usage)
	return atHardLimit && l.Refuses()
}

// UnderPressure reports whether writes that add data must wait for the sweeper, the evictor, the search indexes or
// the tables' upkeep. The callers of Full evict keys themselves, but only for a bounded time.
func (l *Limiter) UnderPressure() bool {
	limit := l.Usage.Limit()
	if limit < MinLimit {
		return false
	}
	evictionLags := l.Usage.Over() && l.Usage.Data() > Ceiling(l.Usage) && l.Evictor.CanEvict()
	return l.Usage.UnderPressure() || l.awaitsExpiry() || evictionLags || l.awaitsIndexes(0)
}

// errFreeing delays a write while the evictor or the tables' upkeep lags behind.
const errFreeing = wal.BusyError(
	"memory-limit is reached, or the limit of the container, and memory is being freed; try again, or raise it")

// Admit returns wal.ErrBusy if a write to standalone partitions must wait, and ErrLimit if it is refused.
// growth is the sum of Admission.Estimate for its entries.
func (l *Limiter) Admit(growth command.Growth) error {
	switch {
	case l.Usage.CancelsViews() && !growth.Offered:
		return errFreeing
	case !growth.Adds:
		return l.admitOverdraft(growth.Overdraft, nil)
	case growth.Offered: // the offered value may itself cause the shortage, and only this write releases it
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

// awaitsPurge reports whether a large write must wait for the memory of flushed keys, because fits could reject it.
func (l *Limiter) awaitsPurge(bytes int64) bool {
	if bytes <= Slack(l.Usage.Limit()) {
		return false
	}
	mayNotFit := bytes > l.Usage.Budget().Room() || l.Usage.Data()+bytes > Ceiling(l.Usage)
	return mayNotFit && l.Usage.AwaitsPurge()
}

// fits reports whether writes may add the given number of bytes together, and counts the refusal. With eviction, they
// must leave a quarter of the limit to the other keys.
func (l *Limiter) fits(bytes int64) bool {
	limit := l.Usage.Limit()
	switch {
	case bytes >= l.freeAddresses():
	case bytes <= Slack(limit):
		return true
	case bytes > l.Usage.Budget().Room(): // eviction would come too late
	case l.Usage.Data()+bytes <= Ceiling(l.Usage):
		return true
	case l.Evictor.enabled() && bytes <= limit/4*3 && l.Evictable() >= l.Usage.Data()+bytes-limit:
		return true
	}
	l.Refused.Add(1)
	return false
}

// Evictable estimates the bytes that the eviction policy allows to delete.
func (l *Limiter) Evictable() (bytes int64) {
	policy := l.Evictor.policy.Load()
	if policy == nil {
		return 0
	}
	for _, table := range l.tables.Tables() {
		if st := table.Stats(); st.Entries > 0 {
			bytes += st.Data / int64(st.Entries) * int64(policy.eligible(&st))
		}
	}
	return bytes
}

// growthWithoutLimit is what one write may add to the data beyond their current size, in bytes, if there is no memory
// limit.
const growthWithoutLimit = 1 << 30

// MaxGrowth returns command.Limits.Growth for a write that is submitted now, in bytes. The data
// may grow up to the ceiling. With eviction, the result of the write may also replace other keys.
func (l *Limiter) MaxGrowth() int64 {
	limit := l.Usage.Limit()
	used := l.Usage.Data()
	if limit < MinLimit { // no limit, or one that refuses all growth anyway
		return used + growthWithoutLimit
	}
	minGrowth := Slack(limit)
	if l.Evictor.CanEvict() {
		minGrowth = limit / 4 * 3
	}
	affordable := max(l.Usage.Budget().Room()/2, Slack(limit)) // a result is computed first, and then stored
	affordable = min(affordable, max(l.freeAddresses()/2, MinLimit))
	return min(max(Ceiling(l.Usage)-used, minGrowth), affordable)
}

// Claim is the memory that a running script or transaction will need when it commits. The zero value
// claims nothing.
type Claim struct{ bytes int64 }

// SetClaim sets a claim to a number of bytes; 0 ends it. It returns false if the claims of all
// scripts together do not fit in the memory limit. A small claim always succeeds, so that the limit does
// not stop an ordinary script halfway.
func (l *Limiter) SetClaim(c *Claim, bytes int64) bool {
	if limit := l.Usage.Limit(); limit < MinLimit || bytes <= Slack(limit) {
		bytes = 0
	}
	more := bytes - c.bytes
	if more == 0 {
		return true
	}
	if all := l.scripts.Add(more); more > 0 && !l.fits(all) {
		l.scripts.Add(-more)
		return false
	}
	c.bytes = bytes
	return true
}

const (
	// budgetTick is how often Maintain looks at the budget.
	budgetTick = 100 * time.Millisecond
	// ticksBeforeLowering is how long writes wait for the budget before the limit is lowered.
	ticksBeforeLowering = 4
)

// Maintain returns free memory to the system as fast as writes take new memory, until ctx ends. If the budget stays
// short all the same, it lowers the limit. A cache then evicts, and any other node refuses writes.
func (l *Limiter) Maintain(ctx context.Context) {
	budget := l.Usage.Budget()
	ticks := time.Tick(budgetTick)
	for shortTicks := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.Usage.Due():
		case <-ticks:
			l.Expiry.noteFlushes()
			shortTicks++
			if budget.Level() < footprint.Short {
				shortTicks = 0
				l.Usage.RestoreLimit()
			}
		}
		l.Usage.Maintain(l.tables.Tables())
		if shortTicks > ticksBeforeLowering {
			shortTicks = 0
			l.Compact()
			l.Usage.LowerLimit()
			l.Evictor.Wake()
		}
	}
}

// Compact returns the free memory of all tables to the system. During recovery, it does nothing.
func (l *Limiter) Compact() {
	if !l.tables.Ready() {
		return
	}
	for _, table := range l.tables.Tables() {
		table.Compact()
	}
}
