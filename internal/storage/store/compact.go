package store

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/scheduler"
)

// compaction tracks the progress of one compaction pass over a table. Deleting entries leaves holes
// in spans (runs of pages that hold blocks of one size), and a span's pages cannot be released
// while any of its blocks is in use. A pass therefore moves entries and tree nodes out of sparse
// spans, and then returns the free pages to the operating system. Spans are allocated from 1 MiB
// mappings called chunks. The phases are:
//   - mergeSegments joins nearly empty segments, which are the pages of the hash table.
//   - moveEntries empties the sparse spans in each lock stripe's heap, one chunk at a time.
//   - markNodeSpans selects the sparse spans in the node heap, which holds the B+tree nodes of
//     large collections.
//   - moveTrees walks those collections and moves their nodes out of the selected spans.
//   - trimNodes releases the node heap's free pages.
//
// A pass proceeds in short steps, and several passes may be in progress at once. Sweep continuously
// runs a slow pass, CompactStep runs one when enough memory can be reclaimed, and Compact runs one
// on demand.
type compaction struct {
	phase compactionPhase
	cell  uint64 // position in the hash space of the next segment or collection
	index int    // element index in that collection's first tree, then its second
	chunk uint32 // next chunk in the current heap
}

// compactionPhase identifies a phase of a compaction pass. The phases run in the order in which
// they are declared.
type compactionPhase int

const (
	mergeSegments compactionPhase = iota
	moveEntries
	markNodeSpans // see nodecompact.go
	moveTrees
	trimNodes
	numCompactionPhases
)

// These constants limit the work done in one step, because each step holds a lock.
const (
	maxMergeChecks = 64  // segments examined
	maxMoves       = 256 // entries moved
)

// step performs the next unit of work and reports whether more remains. When the pass is complete,
// c is reset and can be used for a new pass.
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
	*c = compaction{phase: (c.phase + 1) % numCompactionPhases}
	// Wrapping around to the first phase means that the pass is complete.
	return c.phase != mergeSegments
}

// inStripe locks the stripe that contains c.cell and calls fn, which advances c.cell toward end,
// the end of that stripe. It reports whether any cells remain in the table.
func (c *compaction) inStripe(t *Table, fn func(s *Stripe, end uint64)) (more bool) {
	// A cell is the upper part of a hash, so shifting it gives a hash within that cell.
	s := t.Stripe(c.cell << hashRest)
	s.Lock()
	defer s.Unlock()
	_, end := s.shard.stripeRange(int(t.StripeIndex(c.cell << hashRest)))
	fn(s, end)
	return c.cell < cells
}

// mergeSegments merges underfull segments that could not be merged when their entries were deleted,
// because a view (a point-in-time image of the table, such as a snapshot reads) was open at the
// time.
func (c *compaction) mergeSegments(s *Stripe, end uint64) {
	if !s.shard.shrunk || len(s.views) > 0 {
		c.cell = end
	}
	for checks := 0; checks < maxMergeChecks && c.cell < end; checks++ {
		s.shard.merge(c.cell)
		_, at, _ := s.shard.segmentAt(c.cell)
		c.cell = at.end()
	}
}

// moveEntries empties the sparse spans in the stripe's next chunk, and then returns the chunk's
// free pages to the operating system.
func (c *compaction) moveEntries(s *Stripe, end uint64) {
	d := s.shard
	if !c.seekChunk(&d.heap) {
		c.cell = end
		c.chunk = 0
		return
	}
	// If this step's limit was reached, continue with the same chunk in the next step.
	if d.fragmented() && d.evacuateChunk(c.chunk, maxMoves) >= maxMoves {
		return
	}
	s.table.trimmed.Add(d.trim(c.chunk))
	c.chunk++
}

// seekChunk advances c.chunk to the next chunk that is divided into pages. It returns false if it
// reaches the end of the heap.
func (c *compaction) seekChunk(h *heap) bool {
	for ; int(c.chunk) < len(h.chunks); c.chunk++ {
		if h.chunks[c.chunk].meta != nil {
			return true
		}
	}
	return false
}

// Compact frees all garbage and runs a complete compaction pass, even if there is little to gain.
// It holds each lock only briefly.
func (t *Table) Compact() {
	t.FreeGarbage()
	var pass compaction
	for pass.step(t) {
	}
}

// FreeGarbage frees all flushed entries and deleted trees, and unmaps all memory left behind by
// Clear. Sweep does the same work incrementally.
func (t *Table) FreeGarbage() {
	for more := true; more; {
		t.sweepMu.Lock()
		more = t.freeSomeGarbage()
		t.sweepMu.Unlock()
	}
}

// freeSomeGarbage performs one step of FreeGarbage and reports whether more garbage may remain.
// t.sweepMu must be held.
func (t *Table) freeSomeGarbage() bool {
	moreFlushed := t.purgeSome()
	moreRetired := t.emptyRetired()
	moreMapped := t.unmapQueued(unmapChunks)
	left := sweepNodes
	t.useNodes(func(h *nodeHeap) {
		for ; left > 0 && h.sweep(sweepSlice); left -= sweepSlice {
			scheduler.Yield() // let waiting requests use this processor
		}
	})
	return moreFlushed || moreRetired || moreMapped || left <= 0
}

// fragmented reports whether the spans contain enough free space to make moving blocks worthwhile.
func (h *heap) fragmented() bool { return h.spanned-h.filled > h.spanned/debtShare }

// evacuateChunk empties the sparse spans in chunk c and returns the number of entries moved. It
// stops at the first span boundary after it has moved budget entries.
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

// sparse reports whether a span is at most 7/8 full, and the other spans in its class have enough
// free blocks for its entries.
func (h *heap) sparse(p *span) bool {
	blocks := int(spanShapes[p.class].blocks)
	live := int(p.live)
	// h.free includes this span's own free blocks, which cannot receive its entries.
	return live*8 <= blocks*7 && int(h.free[p.class])-(blocks-live) >= live
}

// evacuate moves all entries in a span to other spans of the same class, and returns the span's
// pages to the chunk. The contents of the entries do not change, so views are not affected.
func (s *shard) evacuate(r spanRef) (moved int) {
	p := s.span(r)
	shape := &spanShapes[p.class]
	var freeBitmap [maxBlocks / 64]uint64
	s.freeBlocks(r, &freeBitmap)
	s.unlink(p)
	for i := range uint32(p.fresh) {
		if freeBitmap[i>>6]&(1<<(i&63)) == 0 {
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

// move copies an entry to a new block in the same class and updates the bucket slot that refers to
// it.
func (s *shard) move(ref uint32, class uint8) {
	to := s.allocSmall(class)
	from := s.block(ref)
	h := from.header()
	copy(s.block(to).bytes(0, h.len()), from.bytes(0, h.len()))
	*s.slotOf(ref) = to
	s.found = block{}
}

// slotOf returns the hash table slot that contains ref, the 32-bit address of an entry's block. It
// searches the bucket that the key hashes to, and then the two places that a full bucket overflows
// into: the next bucket and the segment's spare buckets, called the stash.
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
	panic("store: a block is in use, but no slot refers to it")
}

func slotIn(b *bucket, ref uint32) *uint32 {
	if i := slices.Index(b.refs[:], ref); i >= 0 {
		return &b.refs[i]
	}
	return nil
}
