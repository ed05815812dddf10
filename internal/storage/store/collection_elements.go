package store

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
)

// This file contains the Collection methods that read and modify elements. Each method handles both
// forms of a collection: a small one is a packed value, which is a single byte string inside the
// entry, and a large one is stored in B+trees. A write that makes a packed value too large calls
// grow to convert it, and then continues with the code for trees.
//
// c.main is the tree of elements. c.members is a second tree, which indexes a sorted set by member
// or a hash's expiring fields by time. A write to a tree has three steps. First, find or seek
// positions the cursor c.p. Next, takeTrees preserves the old contents for any snapshot in
// progress. Finally, the element is inserted, replaced or removed at c.p. Elements may be
// compressed: c.stored converts an element to its form in the tree, and c.plain converts it back.
//
// A stream stores its consumer groups and other metadata, called its Side, in the same collection
// as its entries. The methods use resolve, owner and indexRange to address only one of the two
// parts. For all other kinds, these helpers refer to the whole collection (see stream.go). Get and
// Set use the Side's own cursor for its records, so that adding an entry does not move it.

// splice replaces the elements in the range [from, to) of a packed value with e.
func (c *Collection) splice(from, to int, e ...[]byte) {
	c.changes++
	c.setPacked(c.packed.splice(c.scratch(), from, to, e...))
}

// scratch returns an empty buffer in which to build the next packed value. It is the scratch buffer
// that c.packed is not using.
func (c *Collection) scratch() []byte { return c.scratchBuffers[c.scratchIndex][:0] }

// setPacked makes v the current packed value. v must have been built in the buffer returned by
// scratch.
func (c *Collection) setPacked(v packed) {
	c.packed = v
	c.scratchBuffers[c.scratchIndex] = v
	c.scratchIndex ^= 1
}

// overwritePacked is a fast path for splice that replaces element i with one of the same length,
// which leaves all offsets unchanged. It does nothing and returns false if the lengths differ.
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

// copyPacked copies the packed value into a scratch buffer, so that it no longer points into the
// entry.
func (c *Collection) copyPacked() { c.setPacked(append(c.scratch(), c.packed...)) }

// total returns the number of stored elements. For a stream, this includes the elements of its
// Side.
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
	from, to := c.indexRange()
	return to - from
}

// encodeElement encodes an element into c.elem and returns it. It copies key and value, so they may
// point into the collection. order is the encoded score for a sorted set member, or the expiry time
// for a hash field.
func (c *Collection) encodeElement(key, value []byte, order uint64) []byte {
	const maxHeaderLen = expiryHeaderLen + 5 // an expiry time plus the key length
	b := c.elem[:0]
	if size := maxHeaderLen + len(key) + len(value); size > max(cap(b), maxRetainedBuffer) {
		b = buffers.Get(size) // released by trimBuffers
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
			b = le.AppendUint64(append(b, expiryMarker), order)
		}
		b = append(appendKey(b, key), value...)
	}
	c.elem = b
	return b
}

// decodeElement decodes a stored element of a collection of the given kind.
func decodeElement(kind uint8, e []byte) (r Element) {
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
		// Strip the byte that distinguishes stream entries from Side elements.
		r.Key = r.Key[1:]
	default:
		r.Key, r.Value = cutKey(e)
		r.ExpireAt = expiryOf(e)
	}
	return r
}

// Get returns the element with the given key. The Key field of the result may alias the argument.
// Get must not be used on lists.
func (c *Collection) Get(key []byte) (e Element, ok bool) {
	owner, key := c.resolve(key)
	switch {
	case !owner.large:
		i, ok := owner.findPacked(key)
		if !ok {
			return Element{}, false
		}
		return decodeElement(owner.kind, owner.packed.elem(i)), true
	case owner.kind == KindSorted:
		score, ok := owner.scoreOf(key)
		if !ok {
			return Element{}, false
		}
		return Element{Key: key, Score: scoreOf(score)}, true
	}
	x := owner.main.order.targetOf(key, 0)
	if !owner.main.find(&x, &c.p, false) {
		return Element{}, false
	}
	return decodeElement(owner.kind, owner.plain(owner.main.elem(&c.p))), true
}

// SetReader speeds up repeated lookups in a set, which must not be modified while the reader is in
// use. It caches the last leaf that it visited. All large sets use the same order, so when the
// lookups come from iterating over another set, the next member is usually in the same leaf.
type SetReader struct {
	*Collection
	last path
}

// Has reports whether the set contains member.
func (s *SetReader) Has(member []byte) bool {
	if !s.large {
		_, found := s.findPacked(member)
		return found
	}
	x := target{elementHash(member), member}
	if x.key <= s.last.lo || x.key >= s.last.hi { // a hash on the boundary may be in either leaf
		s.main.descend(&x, &s.last)
	}
	return s.main.findInLeaf(&x, &s.last, false)
}

// findPacked searches the packed value for key. It returns the index of the element, or the index
// at which to insert it if it is absent.
func (c *Collection) findPacked(key []byte) (i int, ok bool) {
	if c.main.order == byKey {
		x := byKey.targetOf(key, 0)
		return c.packed.search(byKey, &x)
	}
	return c.packed.find(c.main.order, key)
}

// Set adds an element to a hash, set, stream or document, or replaces the value of an existing
// element. It reports whether the element is new. For a set, value must be nil, and adding an
// existing member does not count as a modification.
func (c *Collection) Set(key, value []byte) (created bool) {
	owner, key := c.resolve(key)
	return owner.add(key, owner.encodeElement(key, value, 0), &c.p)
}

// add inserts the encoded element e, or replaces the element that has the same key. It converts a
// packed value to a tree if e does not fit. p is the cursor to use.
func (c *Collection) add(key, e []byte, p *path) (created bool) {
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
		if c.fitsPacked(i, to, e) {
			c.splice(i, to, e)
			return !ok
		}
		c.grow()
	}
	x := c.main.order.targetOf(key, 0)
	ok := c.main.find(&x, p, true)
	if ok && c.kind == KindSet {
		return false
	}
	c.takeTrees()
	if ok {
		if c.members.root != 0 {
			c.removeTime(key, expiryOf(c.main.elem(p)))
		}
		c.subtractSavings(p)
		// The low byte of the key's hash is the element's tag in the leaf (see leaf.go).
		c.main.replace(p, c.stored(e), uint8(x.key))
	} else {
		c.main.insert(p, c.stored(e), uint8(x.key))
	}
	c.addToIndex(e)
	return !ok
}

// Delete removes the element with the given key and reports whether it existed. Delete must not be
// used on lists.
func (c *Collection) Delete(key []byte) bool {
	owner, key := c.resolve(key)
	switch {
	case !owner.large:
		i, ok := owner.findPacked(key)
		if ok {
			owner.splice(i, i+1)
		}
		return ok
	case owner.kind == KindSorted:
		return owner.deleteMember(key)
	}
	x := owner.main.order.targetOf(key, 0)
	if !owner.main.find(&x, &owner.p, false) {
		return false
	}
	owner.takeTrees()
	if owner.members.root != 0 {
		owner.removeTime(key, expiryOf(owner.main.elem(&owner.p)))
	}
	owner.subtractSavings(&owner.p)
	owner.main.remove(&owner.p)
	return true
}

// Insert inserts value into a list, before the element at index i.
func (c *Collection) Insert(i int, value []byte) {
	e := c.encodeElement(nil, value, 0)
	if !c.large {
		if c.fitsPacked(i, i, e) {
			c.splice(i, i, e)
			return
		}
		c.grow()
	}
	c.takeTrees()
	c.main.seek(i, &c.p)
	c.main.insert(&c.p, c.stored(e), 0)
}

// Replace replaces the list element at index i.
func (c *Collection) Replace(i int, value []byte) {
	e := c.encodeElement(nil, value, 0)
	if !c.large {
		if c.overwritePacked(i, e) {
			return
		}
		if c.fitsPacked(i, i+1, e) {
			c.splice(i, i+1, e)
			return
		}
		c.grow()
	}
	c.takeTrees()
	c.main.seek(i, &c.p)
	c.subtractSavings(&c.p)
	c.main.replace(&c.p, c.stored(e), 0)
}

// Cut removes the elements in the index range [from, to). In a large list or stream, it reads only
// one cache line per affected leaf, or one per element if any elements are compressed.
func (c *Collection) Cut(from, to int) {
	first, _ := c.indexRange()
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
	// Subtract the compression savings of the elements that are being removed.
	for i := from; i < to && c.saved != 0; i++ {
		c.saved -= int64(c.savedBy(c.storedAt(i, &c.walk)))
	}
	c.takeTrees()
	if c.kind == KindSorted {
		c.cutMembers(from, to)
	}
	// takeTrees has just counted one change, so a walk from one change earlier is still current.
	if w := &c.walk; w.valid && w.changes == c.changes-1 && w.index == from && c.main.cutLeaf(&w.p, from, to) {
		return // fast path for a pop, which has just read this element
	}
	c.main.cut(from, to)
}

// BelowKey returns the number of elements whose keys are less than key, or less than or equal to it
// if orEqual is true. It applies to streams, to documents, and to sorted sets in which all scores
// are equal.
func (c *Collection) BelowKey(key []byte, orEqual bool) int {
	owner, key := c.resolve(key)
	from, to := c.indexRange()
	if from == to {
		return 0
	}
	var score uint64
	if owner.kind == KindSorted {
		score = scoreBits(owner.At(0).Score)
	}
	i, found := owner.below(owner.main.order.targetOf(key, score))
	if found && orEqual {
		i++
	}
	return i - from
}

// below returns the number of elements that sort before x, and reports whether x itself is present.
func (c *Collection) below(x target) (i int, found bool) {
	if !c.large {
		return c.packed.search(c.main.order, &x)
	}
	found = c.main.find(&x, &c.p, true)
	return c.main.indexOf(&c.p), found
}
