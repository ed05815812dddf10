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
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// From the start of its copy until the parent has deleted them, a node has the moving keys twice. It
// reserves that memory first: the data and the copies of all splits together must stay below the ceiling of
// the memory limit. All nodes serve splits in the order of their numbers, so two splits cannot wait for
// each other.

const (
	// entryOverhead is about what a table needs for an entry beside its key and value, in bytes.
	entryOverhead = 24
	// measureEvery is how often a split that waits for memory measures its keys again.
	measureEvery = 10 * time.Second
)

// ReservedBytes returns the memory that is reserved for the copies of all splits.
func (s *Splitter) ReservedBytes() int64 { return s.reserved.Load() }

// fits reports whether a further copy of this size stays below the ceiling.
func (s *Splitter) fits(bytes int64) bool {
	usage := s.Partitions.Limiter.Usage
	limit := usage.Limit()
	return limit < memory.MinLimit || usage.Data()+s.ReservedBytes()+bytes <= memory.Ceiling(usage)
}

// reserve waits for the memory for a copy, and reserves it. It returns false if ctx ends first.
func (s *Splitter) reserve(ctx context.Context, c *earlyCopy) bool {
	defer close(c.admitted)
	previous := c.previous
	c.previous = nil // otherwise each copy would keep all earlier ones in memory
	for previous != nil && !s.blocksRepair(c) {
		select {
		case <-previous.admitted:
			previous = nil
		case <-time.After(longPause):
		case <-ctx.Done():
			return false
		}
	}
	need := c.parent.Table.Stats().Data // nearly always, even a copy of all keys would fit
	var huge int64                      // the part of need that is in huge collections
	var measuredAt time.Time
	budget := s.Partitions.Limiter.Usage.Budget()
	mayExceedLimit := func() bool { return need <= budget.Room() && (s.blocksRepair(c) || s.fits(need-huge)) }
	for warned := false; !s.fits(need) && !mayExceedLimit(); {
		if time.Since(measuredAt) >= measureEvery {
			need, huge = c.measure(ctx)
			measuredAt = time.Now()
			continue
		}
		if !warned {
			s.Logger.Warn("a split waits for memory; delete something or raise memory-limit",
				"partition", c.parent.Number, "bytes", need)
			warned = true
		}
		if !timeutil.Sleep(ctx, longPause) {
			return false
		}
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

// pendingCopy counts the part of a copy that is not made yet against the budget, so that writes cannot take its memory.
type pendingCopy struct {
	budget   *footprint.Budget
	child    *store.Table
	expected int64 // bytes of the whole copy
	counted  int64
}

// update is called before each step of the copy.
func (p *pendingCopy) update() {
	left := max(p.expected-p.child.Stats().Data, 0)
	p.budget.AddTables(left - p.counted)
	p.counted = left
}

func (p *pendingCopy) end() { p.budget.AddTables(-p.counted) }

// blocksRepair reports whether a node of the partition is down or leaves. Its replica cannot be
// replaced before the split has ended, and that is more urgent than the memory limit.
func (s *Splitter) blocksRepair(c *earlyCopy) bool {
	view := s.View()
	return slices.ContainsFunc(view.Placements[c.Into].Target, func(r meta.Replica) bool {
		m := view.Member(r.Node)
		return m == nil || !m.Up() || m.State != meta.Active
	})
}

// measure returns the bytes that the copies can take, and how many of them are in huge collections. Both
// tables normally share large collections, but these count too, because a replica that lags or restarts has to
// copy them.
func (c *earlyCopy) measure(ctx context.Context) (need, huge int64) {
	var moves func(key []byte) bool
	c.parent.Locked(func(g *statemachine.Group) { moves = fork.MovingKeys(c.At, g) })
	table := c.parent.Table
	tableBytes := table.Stats().Data
	var copied, all int64
	add := func(e *store.Entry) {
		bytes := int64(len(e.Key)+entryOverhead) + e.StoredBytes()
		all += bytes
		if moves(e.Key) {
			copied += bytes
			if fork.IsHuge(e, tableBytes) {
				huge += bytes
			}
		}
	}
	duty := snapshot.NewDutyCycle(time.Now)
	for cursor := table.Scan(0, fork.ScanBatch, add); cursor != 0 && duty.Rest(ctx) == nil; {
		cursor = table.Scan(cursor, fork.ScanBatch, add)
	}
	scale := float64(table.Stats().Data) / float64(max(all, 1)) // for the rounding of the allocator
	return int64(scale * float64(copied)), int64(scale * float64(huge))
}
