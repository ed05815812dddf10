package store

import "github.com/prakashpandey/vegadb/internal/base/invariants"

// checkSpan verifies that the counters of a span (a run of pages divided into blocks of one size)
// agree with its size class and its free list. Of the span's blocks, s.fresh have been allocated at
// least once and s.live are in use, so the difference must be on the free list.
//
// checkSpan is used only in tests and in builds with assertions enabled.
func (h *heap) checkSpan(r spanRef) {
	s := h.span(r)
	shape := &spanShapes[s.class]
	var freeBitmap [maxBlocks / 64]uint64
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
