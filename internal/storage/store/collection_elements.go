package store

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
)

// Reading and changing the elements of a Collection, in both of its forms.

// splice replaces elements of a packed value.
func (c *Collection) splice(from, to int, e ...[]byte) {
	c.changes++
	c.setPacked(c.packed.splice(c.scratch(), from, to, e...))
}

// scratch returns the scratch buffer that c.packed does not use, for the next packed value.
func (c *Collection) scratch() []byte { return c.scratchBuffers[c.scratchIndex][:0] }

// setPacked replaces the packed value by one that was written to the result of scratch.
func (c *Collection) setPacked(v packed) {
	c.packed = v
	c.scratchBuffers[c.scratchIndex] = v
	c.scratchIndex ^= 1
}

// overwritePacked is splice for one element that keeps its length, so that all starts stay. It
// returns false if the length changes.
func (c *Collection) overwritePacked(i int, e []byte) bool {
	from := c.packed.start(i)
	if c.packed.start(i+1)-from != len(e) {
		return false
	}
	c.changes++
	c.copyPacked()
	copy(c.packed[from:], e)
	return true
}

// copyPacked makes the packed value a copy in one of the scratch buffers.
func (c *Collection) copyPacked() { c.setPacked(append(c.scratch(), c.packed...)) }

// total returns the number of elements, for a stream including those of its Side.
func (c *Collection) total() int {
	if c.large {
		return int(c.main.count)
	}
	return c.packed.len()
}

// Len returns the number of elements.
func (c *Collection) Len() int {
	if c.kind != KindStream {
		return c.total()
	}
	from, to := c.places()
	return to - from
}

// write writes an element to c.elem. It copies key and value, which may be views into the
// collection. order is the score of a member, or when a field expires.
func (c *Collection) write(key, value []byte, order uint64) []byte {
	const longestHead = expiringHead + 5 // an expiry, and the length of the key
	b := c.elem[:0]
	if size := longestHead + len(key) + len(value); size > max(cap(b), keptBuffer) {
		b = buffers.Get(size) // trimBuffers returns it
	}
	switch c.kind {
	case KindSet:
		b = append(b, key...)
	case KindList:
		b = append(b, value...)
	case KindSorted:
		b = append(binary.BigEndian.AppendUint64(b, order), key...)
	default:
		if order != 0 {
			b = le.AppendUint64(append(b, expiring), order)
		}
		b = append(appendKey(b, key), value...)
	}
	c.elem = b
	return b
}

// read converts an element of the collection.
func read(kind uint8, e []byte) (r Element) {
	switch kind {
	case KindSet:
		r.Key = e
	case KindList:
		r.Value = e
	case KindSorted:
		r.Score = scoreOf(binary.BigEndian.Uint64(e))
		r.Key = e[8:]
	case KindStream:
		r.Key, r.Value = cutKey(e)
		r.Key = r.Key[1:]
	default:
		r.Key, r.Value = cutKey(e)
		r.ExpireAt = expiryOf(e)
	}
	return r
}

// Get finds an element by its key. It is not for lists.
func (c *Collection) Get(key []byte) (e Element, ok bool) {
	o, key := c.resolve(key)
	switch {
	case !o.large:
		i, ok := o.findPacked(key)
		if !ok {
			return Element{}, false
		}
		return read(o.kind, o.packed.elem(i)), true
	case o.kind == KindSorted:
		score, ok := o.scoreOf(key)
		if !ok {
			return Element{}, false
		}
		member, _ := cutKey(o.members.elem(&o.q))
		return Element{Key: member, Score: scoreOf(score)}, true
	}
	x := o.main.order.targetOf(key, 0)
	if !o.main.find(&x, &o.p, false) {
		return Element{}, false
	}
	return read(o.kind, o.plain(o.main.elem(&o.p))), true
}

// SetReader looks up many members in a set that does not change meanwhile. It remembers the last leaf.
// All large sets have the same order, so the next member of another set is usually in that leaf too.
type SetReader struct {
	*Collection
	last path
}

// Has reports whether the set has a member.
func (s *SetReader) Has(member []byte) bool {
	if !s.large {
		_, found := s.findPacked(member)
		return found
	}
	x := target{elementHash(member), member}
	if x.key <= s.last.lo || x.key >= s.last.hi { // a hash at a boundary can be in either leaf
		s.main.descend(&x, &s.last)
	}
	return s.main.findInLeaf(&x, &s.last, false)
}

func (c *Collection) findPacked(key []byte) (i int, ok bool) {
	if c.main.order == byKey {
		x := byKey.targetOf(key, 0)
		return c.packed.place(byKey, &x)
	}
	return c.packed.find(c.main.order, key)
}

// Set adds an element to a hash, set (value is nil), stream or document, or replaces its value. A
// set that has the member does not change.
func (c *Collection) Set(key, value []byte) (created bool) {
	o, key := c.resolve(key)
	return o.add(key, o.write(key, value, 0))
}

// add adds an element with a key, or replaces the one that has it.
func (c *Collection) add(key, e []byte) (created bool) {
	if !c.large {
		i, ok := c.findPacked(key)
		if ok && c.kind == KindSet {
			return false
		}
		to := i
		if ok {
			to++
		}
		if ok && c.overwritePacked(i, e) {
			return false
		}
		if c.packed.fits(i, to, e) {
			c.splice(i, to, e)
			return !ok
		}
		c.grow()
	}
	x := c.main.order.targetOf(key, 0)
	ok := c.main.find(&x, &c.p, true)
	if ok && c.kind == KindSet {
		return false
	}
	c.take()
	if ok {
		if c.members.root != 0 {
			c.removeTime(key, expiryOf(c.main.elem(&c.p)))
		}
		c.uncount()
		c.main.replace(&c.p, c.stored(e), uint8(x.key))
	} else {
		c.main.insert(&c.p, c.stored(e), uint8(x.key))
	}
	c.addToIndex(e)
	return !ok
}

// Delete removes an element by its key. It is not for lists.
func (c *Collection) Delete(key []byte) bool {
	o, key := c.resolve(key)
	switch {
	case !o.large:
		i, ok := o.findPacked(key)
		if ok {
			o.splice(i, i+1)
		}
		return ok
	case o.kind == KindSorted:
		return o.deleteMember(key)
	}
	x := o.main.order.targetOf(key, 0)
	if !o.main.find(&x, &o.p, false) {
		return false
	}
	o.take()
	if o.members.root != 0 {
		o.removeTime(key, expiryOf(o.main.elem(&o.p)))
	}
	o.uncount()
	o.main.remove(&o.p)
	return true
}

// Insert inserts an element into a list, before the one at place i.
func (c *Collection) Insert(i int, value []byte) {
	e := c.write(nil, value, 0)
	if !c.large {
		if c.packed.fits(i, i, e) {
			c.splice(i, i, e)
			return
		}
		c.grow()
	}
	c.take()
	c.main.seek(i, &c.p)
	c.main.insert(&c.p, c.stored(e), 0)
}

// Replace replaces the element of a list at place i.
func (c *Collection) Replace(i int, value []byte) {
	e := c.write(nil, value, 0)
	if !c.large {
		if c.overwritePacked(i, e) {
			return
		}
		if c.packed.fits(i, i+1, e) {
			c.splice(i, i+1, e)
			return
		}
		c.grow()
	}
	c.take()
	c.main.seek(i, &c.p)
	c.uncount()
	c.main.replace(&c.p, c.stored(e), 0)
}

// Cut removes the elements at the places from … to-1. In a large list or stream, it reads one cache
// line for each leaf of them, or for each element if some are compressed.
func (c *Collection) Cut(from, to int) {
	first, _ := c.places()
	c = c.owner()
	from = first + from
	to = first + to
	switch {
	case from >= to:
		return
	case !c.large:
		c.splice(from, to)
		return
	}
	for i := from; i < to && c.saved != 0; i++ {
		c.saved -= int64(c.savedBy(c.storedAt(i, &c.walk)))
	}
	c.take()
	if c.kind == KindSorted {
		c.cutMembers(from, to)
	}
	if w := &c.walk; w.valid && w.changes == c.changes-1 && w.at == from && c.main.cutLeaf(&w.p, from, to) {
		return // a pop has just read this element
	}
	c.main.cut(from, to)
}

// BelowKey returns how many elements have a key below this one, or an equal one too. It is for
// streams and documents, and for sorted sets in which all scores are equal.
func (c *Collection) BelowKey(key []byte, orEqual bool) int {
	o, key := c.resolve(key)
	from, to := c.places()
	if from == to {
		return 0
	}
	var score uint64
	if o.kind == KindSorted {
		score = scoreBits(o.At(0).Score)
	}
	i, found := o.below(o.main.order.targetOf(key, score))
	if found && orEqual {
		i++
	}
	return i - from
}

// below returns the number of elements before the target, and whether the target exists.
func (c *Collection) below(x target) (i int, found bool) {
	if !c.large {
		return c.packed.place(c.main.order, &x)
	}
	found = c.main.find(&x, &c.p, true)
	return c.main.place(&c.p), found
}
