package store

import (
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// span describes a run of pages in a heap, from which blocks of memory are allocated. If its size
// class is below firstRun (see class.go), the run is divided into equally sized blocks of that
// class. Otherwise the whole run is a single block.
//
// A span of small blocks maintains these invariants:
//
//   - Blocks with an index of fresh or higher have never been allocated.
//   - The free list contains exactly fresh - live blocks, all with an index below fresh.
//   - The span is on one of its class's two lists if and only if it has an unused block. That is
//     heap.leaving if compaction is emptying the span, and heap.partial otherwise.
type span struct {
	class uint8
	pages uint8  // 0 if no span starts here
	live  uint16 // blocks in use
	fresh uint16
	free  uint16 // index of the first free block plus 1; each free block links to the next

	// For a single large block, refs counts the references from the table and from views. For a
	// span of small blocks, it is either 0 or leaving.
	refs uint32

	next spanRef
	prev spanRef
}

// spanRef identifies a span as chunk<<8 | firstPage. Zero means no span.
type spanRef uint32

// startOf returns the ref of a span's first block.
func (h *heap) startOf(r spanRef) uint32 { return h.pageRef(uint32(r>>8), int(uint8(r))) }

func (h *heap) span(r spanRef) *span {
	// A span is at least 4 pages long, so its first page divided by 4 is unique within the chunk.
	return &h.chunks[r>>8].meta.spans[uint8(r)/4]
}

// spanAt returns the spanRef for spans[i] in chunk c. That span starts somewhere in the i'th group
// of 4 pages and is at least 4 pages long, so it always owns the last page of the group.
func (m *chunkMeta) spanAt(c uint32, i int) spanRef { return spanRef(c<<8 | uint32(m.owner[i*4+3])) }

// spanOf returns the span that contains a block. The block must not have a dedicated mapping.
func (h *heap) spanOf(ref uint32) (spanRef, *span) {
	c := h.chunkOf(ref)
	m := h.chunks[c].meta
	first := m.owner[h.pageOf(ref)]
	return spanRef(c<<8 | uint32(first)), &m.spans[first/4]
}

// alloc allocates a block of the given class. It returns the block's ref and the number of
// additional bytes in use. size is needed only for classBig.
func (h *heap) alloc(class uint8, size uint64) (ref uint32, grown int64) {
	switch {
	case class < firstRun:
		return h.allocSmall(class), int64(spanShapes[class].size)
	case class != classBig:
		n := int(classSize(class) / pageSize)
		c, page := h.newRun(n)
		m := h.chunks[c].meta
		m.dirty.unset(page, n)
		m.spans[page/4] = span{class: class, pages: uint8(n), live: 1, refs: 1}
		return h.pageRef(c, page), int64(n) * pageSize
	}
	return h.allocBig(size, size)
}

func pageRound(n uint64) uint64 { return (n + pageSize - 1) &^ (pageSize - 1) }

// allocBig allocates a block in a dedicated mapping of capacity bytes. Only size bytes count as
// used, because pages that have never been written use no memory.
func (h *heap) allocBig(size, capacity uint64) (ref uint32, grown int64) {
	n := uintptr(pageRound(capacity))
	used := uintptr(pageRound(size))
	lead := uintptr(h.source().systemPageSize())
	base := unsafe.Add(h.source().alloc(lead+n), lead)
	c := h.addChunk(chunk{base: base, lead: lead, size: n, used: used, refs: 1})
	h.inRuns += int64(used)
	h.mem.grow(int64(used))
	return h.pageRef(c, 0), int64(used)
}

// allocSmall allocates a block from a span of the given class. If no span is available, it prefers
// to put a leaving span back into service rather than grow the heap (see nodecompact.go).
func (h *heap) allocSmall(class uint8) uint32 {
	shape := &spanShapes[class]
	if h.partial[class] == 0 && h.leaving[class] != 0 {
		h.cancelLeaving(h.leaving[class])
	}
	r := h.partial[class]
	if r == 0 {
		r = h.newSpan(class)
	}
	s := h.span(r)
	var block uint32
	if s.free != 0 {
		block = uint32(s.free - 1)
		s.free = *h.freeLink(h.refOf(r, shape, block))
	} else {
		block = uint32(s.fresh)
		s.fresh++
	}
	s.live++
	h.free[class]--
	h.filled += int64(shape.size)
	if s.live == shape.blocks {
		h.unlink(s)
	}
	return h.refOf(r, shape, block)
}

// refOf returns the ref of the block with the given index in span r.
func (h *heap) refOf(r spanRef, shape *spanShape, block uint32) uint32 {
	return h.startOf(r) + block*(shape.size>>h.unitShift)
}

// freeLink returns a pointer to the free-list link stored in a free block (see span.free).
func (h *heap) freeLink(ref uint32) *uint16 { return (*uint16)(h.addr(ref)) }

// newSpan creates an empty span of the given class and adds it to the class's partial list.
func (h *heap) newSpan(class uint8) spanRef {
	shape := &spanShapes[class]
	n := int(shape.pages)
	c, page := h.newRun(n)
	m := h.chunks[c].meta
	m.dirty.unset(page, n)
	m.spans[page/4] = span{class: class, pages: shape.pages}
	h.spanned += int64(n) * pageSize
	h.free[class] += uint32(shape.blocks)
	r := spanRef(c<<8 | uint32(page))
	h.link(r, h.span(r))
	return r
}

// sizeOf returns the size of a block.
func (h *heap) sizeOf(ref uint32) int64 {
	if c := &h.chunks[h.chunkOf(ref)]; c.meta == nil {
		return int64(c.used)
	}
	_, s := h.spanOf(ref)
	return int64(classSize(s.class))
}

// release drops a reference to a block and frees the block if that was the last one. It returns the
// number of bytes freed, which is 0 if the block is still pinned, for example by a view.
func (h *heap) release(ref uint32) int64 {
	c := &h.chunks[h.chunkOf(ref)]
	if c.meta == nil {
		c.refs--
		if c.refs > 0 {
			return 0
		}
		used := int64(c.used)
		h.inRuns -= used
		h.dropChunk(h.chunkOf(ref))
		return used
	}
	r, s := h.spanOf(ref)
	if s.class >= firstRun {
		s.refs--
		if s.refs > 0 {
			return 0
		}
		n := int(s.pages)
		*s = span{}
		h.freeRun(uint32(r>>8), int(uint8(r)), n)
		return int64(n) * pageSize
	}
	return h.releaseSmall(ref, r, s)
}

// releaseSmall puts a block on the free list of its span s, and frees the span if it becomes empty.
// It returns the size of the block.
func (h *heap) releaseSmall(ref uint32, r spanRef, s *span) int64 {
	shape := &spanShapes[s.class]
	block := (ref - h.startOf(r)) / (shape.size >> h.unitShift)
	if invariants.Enabled {
		h.checkSpan(r)
		invariants.Check(!h.isFree(r, block), "block %#x freed twice", ref)
	}
	*h.freeLink(ref) = s.free
	s.free = uint16(block + 1)
	h.filled -= int64(shape.size)
	h.free[s.class]++
	if s.refs == leaving {
		// Blocks in a leaving span are not available for allocation.
		h.free[s.class]--
		s.live--
		if s.live == 0 {
			h.numLeaving--
			h.unlink(s)
			h.dropSpan(r, s)
		}
		return int64(shape.size)
	}
	if s.live == shape.blocks {
		h.link(r, s)
	}
	s.live--
	if s.live == 0 {
		h.unlink(s)
		h.free[s.class] -= uint32(shape.blocks)
		h.dropSpan(r, s)
	}
	return int64(shape.size)
}

// dropSpan returns a span's pages to its chunk. The span must have no blocks in use and must not be
// on any list.
func (h *heap) dropSpan(r spanRef, s *span) {
	n := int(s.pages)
	*s = span{}
	h.spanned -= int64(n) * pageSize
	h.freeRun(uint32(r>>8), int(uint8(r)), n)
}

// pin adds a reference to a block whose class is firstRun or higher, so that the block stays
// allocated until a matching call to release. shard.fits decides whether a pinned block may be
// modified.
func (h *heap) pin(ref uint32) { *h.refCountOf(ref)++ }

// pins returns the number of views and overlays that have pinned a block whose class is firstRun or
// higher. The table must still hold its own reference to the block, which is not included.
func (h *heap) pins(ref uint32) int { return int(*h.refCountOf(ref)) - 1 }

// refCountOf returns a pointer to the reference count of a block that has its own run or mapping.
func (h *heap) refCountOf(ref uint32) *uint32 {
	if c := &h.chunks[h.chunkOf(ref)]; c.meta == nil {
		return &c.refs
	}
	_, s := h.spanOf(ref)
	return &s.refs
}

// listOf returns a pointer to the head of the list on which s belongs while it has a free block.
func (h *heap) listOf(s *span) *spanRef {
	if s.refs == leaving {
		return &h.leaving[s.class]
	}
	return &h.partial[s.class]
}

// link adds a span to the front of its list.
func (h *heap) link(r spanRef, s *span) {
	head := *h.listOf(s)
	s.prev = 0
	s.next = head
	if head != 0 {
		h.span(head).prev = r
	}
	*h.listOf(s) = r
}

// unlink removes a span from its list.
func (h *heap) unlink(s *span) {
	if s.prev != 0 {
		h.span(s.prev).next = s.next
	} else {
		*h.listOf(s) = s.next
	}
	if s.next != 0 {
		h.span(s.next).prev = s.prev
	}
	s.prev = 0
	s.next = 0
}

// freeBlocks sets a bit in marks for each block on a span's free list, and returns the number of
// those blocks.
func (h *heap) freeBlocks(r spanRef, marks *[maxBlocks / 64]uint64) (n int) {
	s := h.span(r)
	shape := &spanShapes[s.class]
	for next := s.free; next != 0; n++ {
		block := uint32(next - 1)
		if invariants.Enabled {
			invariants.Check(block < uint32(s.fresh) && n <= int(s.fresh),
				"span %#x: free list is corrupt", uint32(r))
		}
		marks[block>>6] |= 1 << (block & 63)
		next = *h.freeLink(h.refOf(r, shape, block))
	}
	return n
}

// maxBlocks is the maximum number of blocks in a span, reached when 16 KiB is divided into 4-byte
// blocks.
const maxBlocks = 4 * pageSize / fineStep
