package store

import "github.com/prakashpandey/vegadb/internal/base/invariants"

// This file contains consistency checks for heap, the allocator for a table's entries. The
// allocator divides a span (a run of pages) into blocks of one size, which is determined by the
// span's size class. It reuses freed blocks through a per-span free list, and hands out unused
// blocks in order.

// checkSpan verifies that the counters of span r agree with its size class and its free list. Of
// the span's blocks, s.fresh have been allocated at least once and s.live are in use, so the
// difference must be on the free list. For example, after ten allocations followed by three frees,
// fresh is 10, live is 7, and the list holds 3 blocks.
//
// checkSpan is used only in tests and in builds with assertions enabled.
func (h *heap) checkSpan(r spanRef) {
	s := h.span(r)
	shape := &spanShapes[s.class]
	var freeBitmap [maxBlocks / 64]uint64
	// freeBlocks walks the free list, sets one bit per listed block and returns the list's length.
	n := h.freeBlocks(r, &freeBitmap)
	invariants.Check(s.pages == shape.pages && s.fresh <= shape.blocks && s.live <= s.fresh,
		"span %#x: %d pages, %d live, %d fresh", uint32(r), s.pages, s.live, s.fresh)
	invariants.Check(n == int(s.fresh-s.live), "span %#x: %d blocks on the free list, %d fresh, %d live",
		uint32(r), n, s.fresh, s.live)
}

// isFree reports whether the block with the given index in span r is free, meaning that it has
// never been allocated or is on the free list.
func (h *heap) isFree(r spanRef, block uint32) bool {
	var freeBitmap [maxBlocks / 64]uint64
	h.freeBlocks(r, &freeBitmap)
	return block >= uint32(h.span(r).fresh) || freeBitmap[block>>6]&(1<<(block&63)) != 0
}
