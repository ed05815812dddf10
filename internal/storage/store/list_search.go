package store

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// This file searches a list for a value, for LINSERT, LREM and LPOS. The search runs directly on the
// leaves, whose tags rule out every element of another length (see leaf_list.go). Compression is
// deterministic, so the search compares stored forms and never decompresses an element.

// skippedBytes is the most that an element of a different length adds to the result of Search.
// Skipping such an element costs a few cache misses, no matter how long it is.
const skippedBytes = 4 << 10

// Search visits n elements of a list, starting at index first, and calls match with the index of
// each one that equals value. step is 1 to move toward the tail, or -1 to move toward the head. The
// search stops early if match returns false. match must not modify the list.
//
// The result measures the memory that the search had to cover. It is the total length of the visited
// elements, subject to skippedBytes, and does not depend on how the list is stored.
func (c *Collection) Search(value []byte, first, n, step int, match func(index int) bool) (covered int) {
	s := listSearch{stored: value, length: len(value), index: first, end: first + n*step, step: step}
	if !c.large {
		for ; s.index != s.end; s.index += step {
			e := c.packed.elem(s.index)
			s.covered += s.weigh(len(e))
			if bytes.Equal(e, value) && !match(s.index) {
				break
			}
		}
		return s.covered
	}
	s.compressed = c.compresses()
	if s.compressed {
		s.stored = bytes.Clone(c.storedForm(value))
	}
	var p path
	c.main.seek(first, &p)
	for s.searchLeaf(c.main.nodes.node(p.leaf), p.pos, match) && s.index != s.end {
		c.main.moveToLeaf(&p, step)
	}
	return s.covered
}

// listSearch is the state of a call to Search.
type listSearch struct {
	stored     []byte // the value that is sought, in its stored form
	length     int    // its uncompressed length
	compressed bool   // the list may contain compressed elements
	index, end int    // the next index to visit, and the index at which to stop
	step       int
	covered    int
}

// weigh returns what an element with the given uncompressed length adds to s.covered.
func (s *listSearch) weigh(length int) int {
	if length == s.length {
		return length
	}
	return min(length, skippedBytes)
}

// searchLeaf visits the elements of a leaf, starting at pos, until it reaches the end of the leaf or
// of the search. It returns false if match did.
func (s *listSearch) searchLeaf(leaf node, pos int, match func(index int) bool) bool {
	tags := leaf.at(leafHead, leaf.len())
	data := leaf.at(byPosition.dataAt(len(tags)), leaf.used())
	// edge is the offset of the boundary between the visited elements and the others.
	var edge, stop int
	if s.step > 0 {
		edge = leaf.listStart(pos)
		stop = min(pos+s.end-s.index, len(tags))
	} else {
		edge = leaf.listStart(pos + 1)
		stop = max(pos+s.end-s.index, -1)
	}
	base := s.index - pos
	s.index = base + stop
	for ; pos != stop; pos += s.step {
		if !s.compressed {
			before := edge
			pos, edge = skipShort(tags, data, s.stored, pos, stop, edge)
			s.covered += (edge - before) * s.step
			if pos == stop {
				break
			}
		}
		var e []byte
		switch size := int(tags[pos]); {
		case s.step > 0:
			e, edge = leaf.listElem(pos, edge)
		case size == longElement:
			edge = leaf.listStart(pos)
			e, _ = leaf.listElem(pos, edge)
		default:
			e = data[edge-size : edge]
			edge -= size
		}
		length := len(e)
		if s.compressed && bytes.HasPrefix(e, []byte(compressedMark)) {
			length = compression.DecodedLen(e[len(compressedMark):])
		}
		s.covered += s.weigh(length)
		if bytes.Equal(e, s.stored) && !match(base+pos) {
			return false
		}
	}
	return true
}

// skipShort is the inner loop of a search. It moves pos toward stop, and edge along with it, past the
// short elements that differ from value in their length or their ends. It makes no calls, so
// its variables stay in registers.
func skipShort(tags, data, value []byte, pos, stop, edge int) (newPos, newEdge int) {
	want := endsOf(value)
	for ; pos < stop; pos++ {
		size := int(tags[pos])
		if size == longElement || (size == len(value) && endsOf(data[edge:edge+size]) == want) {
			return pos, edge
		}
		edge += size
	}
	for ; pos > stop; pos-- {
		size := int(tags[pos])
		if size == longElement || (size == len(value) && endsOf(data[edge-size:edge]) == want) {
			return pos, edge
		}
		edge -= size
	}
	return pos, edge
}

// endsOf returns a cheap hash of e. It uses both ends, because elements often share a prefix or a
// suffix.
func endsOf(e []byte) uint64 {
	switch n := len(e); {
	case n >= 8:
		return le.Uint64(e) + le.Uint64(e[n-8:])
	case n >= 2:
		return uint64(le.Uint16(e[n-2:]))
	}
	return 0
}
