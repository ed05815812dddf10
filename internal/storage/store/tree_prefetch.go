package store

import (
	"bytes"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// This file speeds up commands that look up many elements of one large collection, such as HMGET.
// Hashes, sets and the member index of sorted sets are B+trees that are ordered by the hash of each
// element. Hashes are uniformly distributed, so an element's position in a node can be estimated
// before the node's contents are in the CPU cache. For example, a hash that is a quarter of the way
// through a node's range is probably near child 50 of 200. Prefetching is only a hint, so a wrong
// estimate costs time but does not affect results.

// PrefetchBatch is the maximum number of elements that one call to PrefetchElements handles.
const PrefetchBatch = 16

// minPrefetchElements is the minimum number of elements for which prefetching is worthwhile.
// Smaller trees are probably in the CPU cache already.
const minPrefetchElements = 32 << 10

// descent is the state of one of several searches that descend a tree in lockstep.
type descent struct {
	current      node
	hash, lo, hi uint64 // the element's hash, and the range of hashes below the node
	guess        int    // estimated position among the node's children
}

// PrefetchElements prefetches the memory needed to look up the given fields or members in the
// collection at key. A single lookup incurs a cache miss at every level of the tree. Descending for
// all elements together lets those misses overlap.
//
// PrefetchElements locks the stripe itself and does not modify the table.
func (t *Table) PrefetchElements(h uint64, key []byte, elements [][]byte) {
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	b := s.shard.blockOf(h, key)
	if b.p == nil {
		return
	}
	kind := b.kind()
	if IsBlob(kind) {
		return
	}
	r := b.roots()
	s.shard.nodesOf(&r).prefetchElements(r, orders[kind], elements, 1)
}

// Prefetch is like PrefetchElements for the arguments of a command. It treats every step'th
// argument as an element, up to a maximum of PrefetchBatch elements. For example, step is 2 for
// alternating fields and values.
func (c *Collection) Prefetch(args [][]byte, step int) {
	if c.large && len(args) > 2*step {
		c.main.nodes.prefetchElements(c.roots(), c.main.order, args, step)
	}
}

// prefetchElements descends the tree for every step'th element, one level at a time. It does
// nothing for small trees and for trees that are not sorted by hash.
func (h *nodeHeap) prefetchElements(r roots, o order, elements [][]byte, step int) {
	if o == byScore {
		// A sorted set looks up members in its second tree, which is sorted by hash.
		r.main = r.members
		o = byField
	}
	if r.count < minPrefetchElements || !o.hashed() {
		return
	}
	var scratch [PrefetchBatch]descent
	searches := scratch[:min(len(elements)/step, len(scratch))]
	for i := range searches {
		searches[i] = descent{current: h.node(r.main), hash: elementHash(elements[i*step]), hi: ^uint64(0)}
	}
	for range h.node(r.main).level() {
		for i := range searches {
			// Prefetch three cache lines of child records, starting one line (four records) before
			// the estimated position.
			d := &searches[i]
			d.guess = estimateIndex(d.hash, d.lo, d.hi, d.current.len())
			prefetch.Lines(unsafe.Pointer(&d.current.children()[max(d.guess-4, 0)]), 3)
		}
		for i := range searches {
			searches[i].down(h)
		}
	}
	for i := range searches {
		searches[i].inLeaf(o)
	}
}

// inLeaf prefetches the element within its leaf. If the leaf does not contain it, inLeaf prefetches
// the neighbors that an insertion would compare it with.
func (d *descent) inLeaf(o order) {
	n := d.current
	lines := 2
	// Search the leaf's tags, which are the low bytes of the elements' hashes.
	pos := bytes.IndexByte(n.at(leafHead, n.len()), uint8(d.hash))
	if pos < 0 {
		pos = max(estimateIndex(d.hash, d.lo, d.hi, n.len())-estimateError/2, 0)
		lines = 4
	}
	prefetch.Lines(unsafe.Pointer(unsafe.SliceData(n.elem(o, pos))), lines)
}

// down moves to the child that probably contains the element, and prefetches that child.
func (d *descent) down(nodes *nodeHeap) {
	kids := d.current.children()[:d.current.len()]
	i := childNear(kids, d.hash, d.guess)
	if i > 0 {
		d.lo = kids[i].key
	}
	if i+1 < len(kids) {
		d.hi = kids[i+1].key
	}
	lines := 1
	if d.current.level() == 1 {
		lines = 4 // covers the leaf's tags and starts
	}
	d.current = nodes.node(kids[i].ref)
	prefetch.Lines(d.current.p, lines)
}
