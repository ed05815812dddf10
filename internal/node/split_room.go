package node

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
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
	// measureEvery is how often a split without room measures its keys again.
	measureEvery = 10 * time.Second
)

func (s *splitter) fits(bytes int64) bool {
	limit := s.limit.Usage.Limit()
	if limit < memory.MinLimit || mutant.On(mutant.RoomlessSplit) {
		return true
	}
	return s.limit.Usage.Data()+s.reserved.Load()+bytes <= memory.Ceiling(limit)
}

// awaitRoom reserves the memory for a copy. It returns false if ctx ends first.
func (s *splitter) awaitRoom(ctx context.Context, c *earlyCopy) bool {
	defer close(c.admitted)
	if previous := c.previous; previous != nil {
		c.previous = nil
		for waits := true; waits && !s.blocksRepair(c); {
			select {
			case <-previous.admitted:
				waits = false
			case <-time.After(pollAtLeast):
			case <-ctx.Done():
				return false
			}
		}
	}
	need := c.parent.Table.Stats().Data // nearly always, there is room for all keys
	var measuredAt time.Time
	for warned := false; !s.fits(need) && !s.blocksRepair(c); {
		if time.Since(measuredAt) >= measureEvery {
			need, measuredAt = c.measure(ctx), time.Now()
			continue
		}
		if !warned {
			s.logger.Warn("a split waits for memory; delete something or raise memory-limit",
				"partition", c.parent.Number, "bytes", need)
			warned = true
		}
		if !timeutil.Sleep(ctx, pollAtLeast) {
			return false
		}
	}
	s.loop.DoAndWait(func() {
		if c.owns {
			c.room = need
			s.reserved.Add(need)
		}
	})
	return ctx.Err() == nil
}

// blocksRepair reports whether a node of the partition is down or leaves. Its replica cannot be
// replaced before the split has ended, and that is more urgent than the memory limit.
func (s *splitter) blocksRepair(c *earlyCopy) bool {
	view := s.meta.View()
	return slices.ContainsFunc(view.Placements[c.Into].Target, func(r meta.Replica) bool {
		m := view.Member(r.Node)
		return m == nil || !m.Up() || m.State != meta.Active
	})
}

// measure returns the bytes that the copies will take. Large collections take none, because both
// tables share them.
func (c *earlyCopy) measure(ctx context.Context) int64 {
	p := c.parent
	var moves func(key []byte) bool
	p.Locked(func(g *statemachine.Group) { moves = fork.MovingKeys(c.At, g) })
	var copied, all int64
	add := func(e *store.Entry) {
		all += int64(len(e.Key)+entryOverhead) + e.Bytes()
		if moves(e.Key) {
			copied += int64(len(e.Key) + entryOverhead + len(e.Value))
		}
	}
	duty := snapshot.NewDutyCycle(time.Now)
	for cursor := p.Table.Scan(0, fork.ScanBatch, add); cursor != 0 && duty.Rest(ctx) == nil; {
		cursor = p.Table.Scan(cursor, fork.ScanBatch, add)
	}
	share := float64(copied) / float64(max(all, 1))
	return int64(share * float64(p.Table.Stats().Data)) // with the rounding of the allocator
}
