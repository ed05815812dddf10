package split

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A split copies the keys that are moving from an existing partition, the parent, to a new one, the
// child (see earlycopy.go). Until the parent has deleted these keys, the node stores them twice.
//
// The node reserves that memory in advance, and two bounds apply. The ceiling is at most 25% above
// the configured memory limit, and the data plus the copies for all splits should stay below it.
// The budget is the memory that the process can actually use, such as the size of its container.
// For example, a node with a 4 GB limit and 4 GB of data can reserve at most 1 GB for copies.
//
// A cache is always full, so waiting alone would never free memory there. It evicts keys until the
// copy fits. Any other node waits, and reports that in its log and in the cluster's status.
//
// All nodes grant reservations in order of the child's partition number, so two splits cannot
// deadlock by waiting for each other's memory.

const (
	// entryOverhead is the approximate number of bytes that a table uses per entry in addition to
	// the key and value.
	entryOverhead = 24
	// measureEvery is how often a split that is waiting for memory measures its keys again.
	measureEvery = 10 * time.Second
)

// ReservedBytes returns the total memory reserved for the copies of all splits.
func (s *Splitter) ReservedBytes() int64 { return s.reserved.Load() }

// fits reports whether an additional copy of the given size would stay below the ceiling.
func (s *Splitter) fits(bytes int64) bool {
	usage := s.Partitions.Limiter.Usage
	limit := usage.Limit()
	// A limit below MinLimit, such as 0, does not restrict the copy.
	return limit < memory.MinLimit || usage.Data()+s.ReservedBytes()+bytes <= memory.Ceiling(usage)
}

// AwaitingMemory returns a partition whose split cannot continue until the operator frees memory on
// this node, or nil if there is none. It may be called from any goroutine.
func (s *Splitter) AwaitingMemory() *partition.Partition { return s.awaitingMemory.Load() }

// reserve waits until there is enough memory for a copy, and reserves it. It returns false if ctx
// is canceled first.
func (s *Splitter) reserve(ctx context.Context, c *earlyCopy) bool {
	defer close(c.admitted)
	previous := c.previous
	// Clear the link, or each copy would keep all earlier ones reachable.
	c.previous = nil
	// Wait for the previous copy to obtain its memory first, unless this split is urgent.
	for previous != nil && !s.blocksRepair(c) {
		select {
		case <-previous.admitted:
			previous = nil
		case <-time.After(longPause):
		case <-ctx.Done():
			return false
		}
	}
	// Start with the size of the whole table. It nearly always fits, which avoids a scan to measure
	// the keys.
	need := c.parent.Table.Stats().Data
	var huge int64 // the part of need that is in huge collections
	var measuredAt time.Time
	limiter := s.Partitions.Limiter
	budget := limiter.Usage.Budget()
	// The copy may exceed the ceiling if the budget has enough memory for it, and either the split
	// is urgent (see blocksRepair) or only huge collections cause the excess. A huge collection is
	// one that makes up at least 1/64 of the table. It cannot be divided, so it could otherwise
	// block every split.
	mayExceedLimit := func() bool { return need <= budget.Available() && (s.blocksRepair(c) || s.fits(need-huge)) }
	defer s.awaitingMemory.CompareAndSwap(c.parent, nil)
	// If eviction stops making progress, it is attempted again after the next measurement. There is
	// no measurement while it continues, because the cache would fill up again during a long scan.
	var mayEvict, evicting, warned bool
	for !s.fits(need) && !mayExceedLimit() {
		if !evicting && time.Since(measuredAt) >= measureEvery {
			need, huge, mayEvict = c.measure(ctx, limiter.Evictor)
			measuredAt = time.Now()
			continue
		}
		tableBytes := max(c.parent.Table.Stats().Data, 1)
		evicting = mayEvict && limiter.EvictsFor(need-huge)
		mayEvict = evicting
		if evicting {
			s.awaitingMemory.CompareAndSwap(c.parent, nil)
		} else {
			s.awaitingMemory.Store(c.parent)
		}
		if !evicting && !warned {
			s.Logger.Warn("a split is waiting for memory; delete some keys or raise memory-limit",
				"partition", c.parent.Number, "bytes", need)
			warned = true
		}
		if !timeutil.Sleep(ctx, longPause) {
			return false
		}
		if evicting { // assume that the moving keys shrink in proportion to the table
			remaining := float64(c.parent.Table.Stats().Data) / float64(tableBytes)
			need = huge + int64(float64(need-huge)*remaining)
		}
	}
	if evicting {
		limiter.EvictsFor(0) // the copy fits, so stop evicting
	}
	c.expectedBytes = need
	s.Loop.DoAndWait(func() {
		if c.ownsChild {
			c.reservedBytes = need
			s.reserved.Add(need)
		}
	})
	return ctx.Err() == nil
}

// pendingCopy charges the memory budget for the part of a copy that has not been made yet, so that
// writes cannot use up the memory that the copy needs.
type pendingCopy struct {
	budget   *footprint.Budget
	child    *store.Table
	expected int64 // estimated size of the whole copy, in bytes
	charged  int64
}

// update adjusts the charge to the copy's progress. It is called before each step.
func (p *pendingCopy) update() {
	remaining := max(p.expected-p.child.Stats().Data, 0)
	p.budget.AddTables(remaining - p.charged)
	p.charged = remaining
}

func (p *pendingCopy) end() { p.budget.AddTables(-p.charged) }

// blocksRepair reports whether one of the partition's nodes is down or leaving. That node's replica
// cannot be replaced until the split has finished, which is more urgent than respecting the memory
// limit.
func (s *Splitter) blocksRepair(c *earlyCopy) bool {
	view := s.View()
	return slices.ContainsFunc(view.Placements[c.Into].Target, func(r meta.Replica) bool {
		m := view.Member(r.Node)
		return m == nil || !m.Up() || m.State != meta.Active
	})
}

// measure scans the parent's table and returns the number of bytes that the copy may need, and how
// many of them are in huge collections (see fork.IsHuge). Large collections are included even
// though the two tables normally share them, because a replica that lags or restarts has to copy
// them.
//
// isCache reports whether the eviction policy covers more than half of the table's bytes. Otherwise,
// eviction might delete every key that has an expiry time and still not free enough memory.
func (c *earlyCopy) measure(ctx context.Context, evictor *memory.Evictor) (need, huge int64, isCache bool) {
	var moves func(key []byte) bool
	c.parent.Locked(func(g *statemachine.Group) { moves = fork.MovingKeys(c.At, g) })
	table := c.parent.Table
	tableBytes := table.Stats().Data
	var copied, evictable, total int64
	add := func(e *store.Entry) {
		bytes := int64(len(e.Key)+entryOverhead) + e.StoredBytes()
		total += bytes
		if evictor.Covers(e) {
			evictable += bytes
		}
		if moves(e.Key) {
			copied += bytes
			if fork.IsHuge(e, tableBytes) {
				huge += bytes
			}
		}
	}
	duty := snapshot.NewDutyCycle(time.Now)
	for cursor := table.Scan(0, fork.ScanBatch, add); cursor != 0 && duty.Throttle(ctx) == nil; {
		cursor = table.Scan(cursor, fork.ScanBatch, add)
	}
	scale := float64(table.Stats().Data) / float64(max(total, 1)) // accounts for allocator rounding
	return int64(scale * float64(copied)), int64(scale * float64(huge)), 2*evictable > total
}
