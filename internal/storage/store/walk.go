package store

import "iter"

// walk is a cursor into a large collection. It caches the path to the most recently accessed
// element, so that nearby elements can be reached without descending the tree again.
//
// A small collection is a single byte string, c.packed, which can be indexed directly. A large one
// is stored in the B+tree c.main, whose inner nodes count the elements below them so that it can
// seek to an index.
type walk struct {
	p       path
	index   int
	next    int // lists only: offset of the next element in the leaf
	changes int // p is valid only while this equals Collection.changes
	valid   bool
}

// raw returns the encoded element with the given index, decompressing it if necessary.
func (c *Collection) raw(index int, w *walk) []byte { return c.walkTo(index, w, true) }

// storedAt is like raw but does not decompress the element.
func (c *Collection) storedAt(index int, w *walk) []byte { return c.walkTo(index, w, false) }

// walkTo moves w to the given index and returns the element there. It descends the tree only if the
// element is outside the cached leaf or the collection has changed.
func (c *Collection) walkTo(index int, w *walk, decompress bool) (e []byte) {
	if !c.large {
		return c.packed.elem(index)
	}
	// pos is where the element would be if it were in the cached leaf.
	pos := w.p.pos + index - w.index
	follows := false
	if w.valid && w.changes == c.changes && pos >= 0 && pos < c.main.nodes.node(w.p.leaf).len() {
		w.p.pos = pos
		follows = index == w.index+1
	} else {
		c.main.seek(index, &w.p)
		w.valid = true
		w.changes = c.changes
	}
	w.index = index
	if c.main.order == byPosition {
		e = w.listElem(c.main.nodes.node(w.p.leaf), follows)
	} else {
		e = c.main.elem(&w.p)
	}
	if decompress && c.compresses() {
		return c.decompress(e)
	}
	return e
}

// listElem returns the list element at w.p. A list leaf stores its elements' lengths instead of
// their offsets, so finding an element normally requires summing lengths. If follows is true, the
// element directly follows the one returned last, and its offset is already known.
func (w *walk) listElem(leaf node, follows bool) (e []byte) {
	if !follows {
		w.next = leaf.listStart(w.p.pos)
	}
	e, w.next = leaf.listElem(w.p.pos, w.next)
	return e
}

// At returns the element at zero-based index i. Lists are indexed from the head, streams from the
// lowest ID, and sorted sets from the lowest score, with ties broken bytewise by member. Hashes and
// sets have an arbitrary but deterministic order.
func (c *Collection) At(i int) Element {
	o := c.owner()
	// A stream's entries and its metadata share one underlying collection. owner returns that
	// collection, and indexRange locates c's elements in it. For other kinds, o is c and from is 0.
	from, _ := c.indexRange()
	return decodeElement(o.kind, o.raw(from+i, &o.walk))
}

// From returns an iterator over indexes and elements, going forward from index i.
func (c *Collection) From(i int) iter.Seq2[int, Element] { return c.each(i, 1) }

// Back returns an iterator over indexes and elements, going backward from index i.
func (c *Collection) Back(i int) iter.Seq2[int, Element] { return c.each(i, -1) }

func (c *Collection) each(i, step int) iter.Seq2[int, Element] {
	return func(yield func(int, Element) bool) {
		var w walk
		o := c.owner()
		for ; ; i += step {
			from, to := c.indexRange() // yield may have changed the bounds
			if i < 0 || from+i >= to || !yield(i, decodeElement(o.kind, o.raw(from+i, &w))) {
				return
			}
		}
	}
}

// ByHash returns an iterator over the elements of a hash, set or sorted set, for commands such as
// HSCAN. It visits the elements whose names have a 64-bit hash of at least from, and yields each
// one with a position, which is normally that hash. The position can be passed to a later call to
// resume the iteration no matter how the collection has changed in between. Positions never
// decrease. A packed collection is not ordered by hash, so all of its elements are reported at
// position from.
//
// The collection must not be modified during the iteration.
func (c *Collection) ByHash(from uint64) iter.Seq2[uint64, Element] {
	return func(yield func(uint64, Element) bool) {
		if !c.large {
			for i := range c.packed.len() {
				e := c.packed.elem(i)
				inRange := from == 0 || elementHash(c.main.order.keyOf(e)) >= from
				if inRange && !yield(from, decodeElement(c.kind, e)) {
					return
				}
			}
			return
		}
		if c.kind == KindSorted {
			c.membersByHash(from, yield)
			return
		}
		t := &c.main
		t.find(&target{key: from}, &c.p, true)
		for ; t.stepToNextLeaf(&c.p); c.p.pos++ {
			raw := t.elem(&c.p)
			if !yield(t.order.numberOf(raw), decodeElement(c.kind, c.plain(raw))) {
				return
			}
		}
	}
}
