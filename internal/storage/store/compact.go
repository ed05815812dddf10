package store

import (
	"cmp"
	"runtime"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// compactionCursor is the position at which the housekeeping of a stripe stopped.
type compactionCursor struct {
	cell  uint64 // for merging segments
	chunk uint32 // for evacuating spans and trimming
}

const (
	mergeLooks = 64  // segments looked at per call
	chunkLooks = 4   // chunks looked at per call
	moveMost   = 256 // entries moved under one lock
)

// sparseLeast is how many bytes may always be free within the spans of a heap. It is a variable only for tests.
var sparseLeast int64 = 128 << 10

// compact does a bounded part of the housekeeping of a stripe: it moves about budget entries at most.
func (s *Stripe) compact(n int, at *compactionCursor, budget int) {
	s.Lock()
	if d := s.shard; d.shrunk && len(s.views) == 0 {
		from, end := d.stripeRange(n)
		if at.cell < from || at.cell >= end {
			at.cell = from
		}
		for looks := 0; looks < mergeLooks && at.cell < end; looks++ {
			d.merge(at.cell)
			_, p, _ := d.segmentAt(at.cell)
			at.cell = p.end()
		}
	}
	s.Unlock()
	for range chunkLooks {
		s.Lock()
		at.chunk++
		if int(at.chunk) >= len(s.shard.chunks) {
			at.chunk = 1
		}
		budget -= s.shard.compactChunk(at.chunk, min(budget, moveMost))
		s.Unlock()
	}
}

// compactChunk empties sparse spans of a chunk if much is free within spans, and returns its free pages to
// the system. It moves about budget entries at most and returns their number.
func (s *shard) compactChunk(c uint32, budget int) (moved int) {
	if int(c) >= len(s.chunks) || s.chunks[c].meta == nil {
		return 0
	}
	if s.spanned-s.filled > max(sparseLeast, s.spanned/8) {
		moved = s.evacuateChunk(c, budget)
	}
	s.trim(c)
	return moved
}

// FreeGarbage frees all deleted trees, and unmaps all memory that Clear has left. Sweep does that in steps.
func (t *Table) FreeGarbage() {
	for more := true; more; {
		t.sweepMu.Lock()
		more = t.emptyRetired() || t.unmapQueued(unmapChunks)
		t.useNodes(func(h *nodeHeap) { more = h.sweep(sweepSlice) || more })
		t.sweepMu.Unlock()
		if more {
			runtime.Gosched()
		}
	}
}

// compactAll does in one call for all chunks what Sweep does for a few.
func (t *Table) compactAll() {
	for i := range t.stripes {
		s := &t.stripes[i]
		for c, more := uint32(1), true; more; {
			s.Lock()
			if s.shard.compactChunk(c, moveMost) < moveMost {
				c++
			}
			more = int(c) < len(s.shard.chunks)
			s.Unlock()
		}
	}
	t.useNodes(func(h *nodeHeap) {
		if !h.compactAll() {
			return
		}
		var at treeCursor
		for more := true; more; more = at != (treeCursor{}) {
			t.Stripe(at.cell << hashRest).leaveSpans(&at)
		}
		h.compactAll()
	})
}

// evacuateChunk empties sparse spans of a chunk. It moves about budget entries at most and returns their
// number.
func (s *shard) evacuateChunk(c uint32, budget int) (moved int) {
	m := s.chunks[c].meta
	for i := range m.spans {
		if moved >= budget {
			break
		}
		if p := &m.spans[i]; p.pages != 0 && p.class < firstRun && s.sparse(p) {
			// A span has ≥ 4 pages and starts in this group of 4, so it covers the group's last page.
			first := m.owner[i*4+3]
			moved += s.evacuate(spanRef(c<<8 | uint32(first)))
		}
	}
	return moved
}

// sparse reports whether a span is at most three quarters full and the other spans of its class
// have room for its entries.
func (h *heap) sparse(p *span) bool {
	blocks := int(spanShapes[p.class].blocks)
	live := int(p.live)
	return live*4 <= blocks*3 && int(h.free[p.class])-(blocks-live) >= live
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
			s.move(shape.refOf(r, i), p.class)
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
