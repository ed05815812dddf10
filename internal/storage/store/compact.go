package store

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/scheduler"
)

// compaction is the position of one pass over a table. A pass moves entries and nodes out of sparse spans, and
// returns free pages to the system. It works in short steps, and several passes may run at the same time:
// Sweep always runs a slow one, CompactStep runs one when it is worthwhile, and Compact runs one on demand.
type compaction struct {
	phase compactionPhase
	cell  uint64 // the next segment to merge, or the next large collection
	place int    // in the first tree of that collection, and then in the second
	chunk uint32 // in the current heap
}

type compactionPhase int

const (
	mergeSegments compactionPhase = iota
	moveEntries
	markNodeSpans // see nodecompact.go
	moveTrees
	trimNodes
	compactionPhases
)

// Limits of one step, which holds a lock.
const (
	mergeLooks = 64  // segments
	moveMost   = 256 // entries
)

// step does the next part of the pass. At the end it returns false, and c is at the start again.
func (c *compaction) step(t *Table) (more bool) {
	switch c.phase {
	case mergeSegments:
		more = c.inStripe(t, c.mergeSegments)
	case moveEntries:
		more = c.inStripe(t, c.moveEntries)
	case markNodeSpans, trimNodes:
		t.useNodes(func(h *nodeHeap) { more = c.visitNodeChunk(h) })
	case moveTrees:
		more = c.inStripe(t, c.moveTrees)
	}
	if more {
		return true
	}
	*c = compaction{phase: (c.phase + 1) % compactionPhases}
	return c.phase != mergeSegments
}

// inStripe locks the current stripe and calls fn, which advances c.cell towards the end of that stripe.
func (c *compaction) inStripe(t *Table, fn func(s *Stripe, end uint64)) (more bool) {
	s := t.Stripe(c.cell << hashRest)
	s.Lock()
	defer s.Unlock()
	_, end := s.shard.stripeRange(int(t.StripeIndex(c.cell << hashRest)))
	fn(s, end)
	return c.cell < cells
}

// mergeSegments merges the segments that deletions could not merge, because a view was open.
func (c *compaction) mergeSegments(s *Stripe, end uint64) {
	if !s.shard.shrunk || len(s.views) > 0 {
		c.cell = end
	}
	for looks := 0; looks < mergeLooks && c.cell < end; looks++ {
		s.shard.merge(c.cell)
		_, at, _ := s.shard.segmentAt(c.cell)
		c.cell = at.end()
	}
}

// moveEntries empties sparse spans of the stripe's next chunk, and then returns its free pages to the system.
func (c *compaction) moveEntries(s *Stripe, end uint64) {
	d := s.shard
	if !c.seekChunk(&d.heap) {
		c.cell = end
		c.chunk = 0
		return
	}
	if d.fragmented() && d.evacuateChunk(c.chunk, moveMost) >= moveMost {
		return
	}
	s.table.trimmed.Add(d.trim(c.chunk))
	c.chunk++
}

// seekChunk advances to a chunk that is divided into pages. It returns false at the end of the heap.
func (c *compaction) seekChunk(h *heap) bool {
	for ; int(c.chunk) < len(h.chunks); c.chunk++ {
		if h.chunks[c.chunk].meta != nil {
			return true
		}
	}
	return false
}

// Compact frees all garbage and runs a whole pass of compaction, however little there is to gain. It holds each lock
// only briefly.
func (t *Table) Compact() {
	t.FreeGarbage()
	var pass compaction
	for pass.step(t) {
	}
}

// FreeGarbage frees all flushed entries and deleted trees, and unmaps all memory that Clear has left. Sweep does that
// in steps.
func (t *Table) FreeGarbage() {
	for more := true; more; {
		t.sweepMu.Lock()
		more = t.freeSomeGarbage()
		t.sweepMu.Unlock()
	}
}

// freeSomeGarbage is one step of FreeGarbage. It reports whether there may be more. The caller holds sweepMu.
func (t *Table) freeSomeGarbage() bool {
	moreFlushed := t.purgeSome()
	moreRetired := t.emptyRetired()
	moreMapped := t.unmapQueued(unmapChunks)
	left := sweepNodes
	t.useNodes(func(h *nodeHeap) {
		for ; left > 0 && h.sweep(sweepSlice); left -= sweepSlice {
			scheduler.Yield() // to requests that wait for this processor
		}
	})
	return moreFlushed || moreRetired || moreMapped || left <= 0
}

// fragmented reports whether enough is free within spans to move blocks.
func (h *heap) fragmented() bool { return h.spanned-h.filled > h.spanned/debtShare }

// evacuateChunk empties sparse spans of a chunk. It moves about budget entries at most and returns their
// number.
func (s *shard) evacuateChunk(c uint32, budget int) (moved int) {
	m := s.chunks[c].meta
	for i := range m.spans {
		if moved >= budget {
			break
		}
		if p := &m.spans[i]; p.pages != 0 && p.class < firstRun && s.sparse(p) {
			moved += s.evacuate(m.spanAt(c, i))
		}
	}
	return moved
}

// sparse reports whether a span is at most 7/8 full and the other spans of its class
// have room for its entries.
func (h *heap) sparse(p *span) bool {
	blocks := int(spanShapes[p.class].blocks)
	live := int(p.live)
	return live*8 <= blocks*7 && int(h.free[p.class])-(blocks-live) >= live
}

// evacuate moves the entries of a span to other spans of the class and returns its pages to the chunk. The
// content of an entry does not change, so views are not affected.
func (s *shard) evacuate(r spanRef) (moved int) {
	p := s.span(r)
	shape := &spanShapes[p.class]
	var gone [maxBlocks / 64]uint64
	s.freeBlocks(r, &gone)
	s.unlink(p)
	for i := range uint32(p.fresh) {
		if gone[i>>6]&(1<<(i&63)) == 0 {
			s.move(s.refOf(r, shape, i), p.class)
			moved++
		}
	}
	if invariants.Enabled {
		invariants.Check(moved == int(p.live), "span %#x: %d live, %d moved", uint32(r), p.live, moved)
	}
	s.filled -= int64(moved) * int64(shape.size)
	s.free[p.class] -= uint32(shape.blocks) - uint32(moved)
	s.dropSpan(r, p)
	return moved
}

// move copies an entry to another block of its class and points its slot there.
func (s *shard) move(ref uint32, class uint8) {
	to := s.allocSmall(class)
	from := s.block(ref)
	h := from.header()
	copy(s.block(to).bytes(0, h.len()), from.bytes(0, h.len()))
	*s.slotOf(ref) = to
}

// slotOf finds the slot that holds a ref.
func (s *shard) slotOf(ref uint32) *uint32 {
	cell := cellOf(s.hashOf(ref))
	g, at, _ := s.segmentAt(cell)
	rangeIndex := rangeOf(cell, at.shift, s.ranges)
	if p := cmp.Or(slotIn(g.bucket(rangeIndex), ref), slotIn(g.bucket(s.next(rangeIndex)), ref)); p != nil {
		return p
	}
	for i := s.ranges; i < s.ranges+s.stash; i++ {
		if p := slotIn(g.bucket(i), ref); p != nil {
			return p
		}
	}
	panic("store: a block is in use, but no slot points at it")
}

func slotIn(b *bucket, ref uint32) *uint32 {
	if i := slices.Index(b.refs[:], ref); i >= 0 {
		return &b.refs[i]
	}
	return nil
}
