package store

import "iter"

// walk is a place in a collection from which its neighbours are reached quickly.
type walk struct {
	p       path
	at      int
	next    int // list: the offset of the next element in the leaf
	changes int // of the collection; p is valid if they are the same
	valid   bool
}

// raw returns the plain element at a place.
func (c *Collection) raw(place int, w *walk) []byte {
	if !c.large {
		return c.packed.elem(place)
	}
	return c.plain(c.storedAt(place, w))
}

// storedAt returns the element at a place of the main tree, which may be compressed.
func (c *Collection) storedAt(place int, w *walk) []byte {
	pos := w.p.pos + place - w.at
	follows := false
	if w.valid && w.changes == c.changes && pos >= 0 && pos < c.main.nodes.node(w.p.leaf).len() {
		w.p.pos = pos
		follows = place == w.at+1
	} else {
		c.main.seek(place, &w.p)
		w.valid = true
		w.changes = c.changes
	}
	w.at = place
	if c.main.order == byPlace {
		return w.listElem(c.main.nodes.node(w.p.leaf), follows)
	}
	return c.main.elem(&w.p)
}

// listElem returns the element of a list at w.p. If it follows the one before, its offset is known.
func (w *walk) listElem(leaf node, follows bool) (e []byte) {
	if !follows {
		w.next = leaf.listStart(w.p.pos)
	}
	e, w.next = leaf.listElem(w.p.pos, w.next)
	return e
}

// At returns the element at place i, from 0. Lists begin with their head, sorted sets with the
// lowest score (equal scores in the order of the members' bytes), and streams with the lowest ID.
// Hashes and sets have a fixed order.
func (c *Collection) At(i int) Element {
	o := c.owner()
	from, _ := c.places()
	return read(o.kind, o.raw(from+i, &o.walk))
}

// From returns the elements from place i on, with their places.
func (c *Collection) From(i int) iter.Seq2[int, Element] { return c.each(i, 1) }

// Back returns the elements from place i down to the first, with their places.
func (c *Collection) Back(i int) iter.Seq2[int, Element] { return c.each(i, -1) }

func (c *Collection) each(i, step int) iter.Seq2[int, Element] {
	return func(yield func(int, Element) bool) {
		var w walk
		o := c.owner()
		for ; ; i += step {
			from, to := c.places() // they may change in yield
			if i < 0 || from+i >= to || !yield(i, read(o.kind, o.raw(from+i, &w))) {
				return
			}
		}
	}
}

// ByHash returns the elements of a hash, set or sorted set whose hashes are at least from, each with its
// position. A later call continues at a position, however the collection has changed meanwhile. Positions
// never decrease. A small collection is not ordered by hash, so all of its elements have the position from.
// The loop must not change the collection.
func (c *Collection) ByHash(from uint64) iter.Seq2[uint64, Element] {
	return func(yield func(uint64, Element) bool) {
		if !c.large {
			for i := range c.packed.len() {
				e := c.packed.elem(i)
				wanted := from == 0 || elementHash(c.main.order.keyOf(e)) >= from
				if wanted && !yield(from, read(c.kind, e)) {
					return
				}
			}
			return
		}
		t := &c.main
		if c.kind == KindSorted {
			t = &c.members
		}
		t.find(&target{key: from}, &c.p, true)
		for ; t.stepToNextLeaf(&c.p); c.p.pos++ {
			raw := t.elem(&c.p)
			var e Element
			if c.kind == KindSorted {
				member, score := cutMember(raw)
				e = Element{Key: member, Score: scoreOf(score)}
			} else {
				e = read(c.kind, c.plain(raw))
			}
			if !yield(t.order.numberOf(raw), e) {
				return
			}
		}
	}
}
