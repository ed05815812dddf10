package store

import (
	"bytes"
	"slices"
)

// This file implements bulk loading, for callers that have all the elements of a new collection up
// front. Instead of inserting the elements one at a time, it builds the final form directly: a
// packed value (a single byte string) for a small collection, or B+trees for a large one.

// Fill bulk-loads n elements into an empty collection. It is equivalent to calling Set, SetScore or
// Insert for each element in turn, but faster. For a stream, use FillStream instead.
//
// The function at returns element i. The slices in that element must not alias the collection's
// memory.
func (c *Collection) Fill(n int, at func(i int) Element) {
	if n == 0 {
		return
	}
	if c.kind == KindHash {
		for i := range n {
			c.recordFieldExpiry(at(i).ExpireAt)
		}
	}
	fits, filled := c.fillPacked(n, at)
	if !fits {
		filled = c.fillTrees(n, at)
	}
	if filled {
		return
	}
	// The fast paths give up, leaving the collection unchanged, if there are duplicate keys or if a
	// packed value would have to be sorted. Fall back to adding the elements one by one.
	for i := range n {
		c.Add(at(i))
	}
}

// encode returns the stored encoding of an element. The result is valid until the next call.
func (c *Collection) encode(e Element) []byte {
	if c.kind == KindSorted {
		return c.encodeElement(e.Key, nil, scoreBits(e.Score))
	}
	return c.encodeElement(e.Key, e.Value, uint64(e.ExpireAt))
}

// Add adds an element, or replaces the element with the same key. For a list, it appends.
//
// Add handles streams for the sake of FillStream, whose keys already start with the internal prefix
// byte (streamKey or sideKey). Other callers must use Set for a stream, which adds that prefix.
func (c *Collection) Add(e Element) {
	switch c.kind {
	case KindList:
		c.Insert(c.Len(), e.Value)
	case KindSorted:
		c.SetScore(e.Key, e.Score)
	case KindHash, KindStream:
		c.recordFieldExpiry(e.ExpireAt)
		c.add(e.Key, c.encode(e), &c.p)
	default:
		c.Set(e.Key, e.Value)
	}
}

// fillPacked tries to store the elements as a packed value. fits reports whether their number and
// total size are within the limits of a packed value, and filled reports whether they were stored.
// Elements that fit are not stored if they cannot be packed in the given order (see canPackAsIs).
func (c *Collection) fillPacked(n int, at func(i int) Element) (fits, filled bool) {
	if n > maxPackedCount {
		return false, false
	}
	// Encode all elements first, because their total size determines the width of the packed
	// value's offsets. Element i is data[starts[i]:starts[i+1]].
	var starts [maxPackedCount + 1]int
	// Use the other scratch buffer, because the packed value will be built in c.scratch.
	spare := &c.scratchBuffers[c.scratchIndex^1]
	data := (*spare)[:0]
	for i := range n {
		data = append(data, c.encode(at(i))...)
		if packedSize(i+1, len(data)) > c.packedLimit() {
			return false, false
		}
		starts[i+1] = len(data)
	}
	*spare = data
	if !c.canPackAsIs(data, starts[:n+1]) {
		return true, false
	}

	w := newPackedWriter(c.scratch(), n, len(data))
	for _, start := range starts[:n] {
		w.start(start)
	}
	c.setPacked(append(w.v, data...))
	c.changes++
	return true, true
}

// canPackAsIs reports whether the elements that fillPacked has encoded have distinct keys and, if
// the collection's kind requires it, are already sorted.
func (c *Collection) canPackAsIs(data []byte, starts []int) bool {
	// List elements have no keys, and FillStream has already sorted and deduplicated the elements
	// of a stream.
	if c.kind == KindList || c.kind == KindStream {
		return true
	}
	order := c.main.order
	var seen keyFilter
	var previous []byte
	for i := range len(starts) - 1 {
		element := data[starts[i]:starts[i+1]]
		key := order.keyOf(element)
		if seen.add(key) {
			for j := range i {
				if bytes.Equal(order.keyOf(data[starts[j]:starts[j+1]]), key) {
					return false
				}
			}
		}
		if order.hashed() { // packed hashes and sets are in insertion order
			continue
		}
		sortKey := key
		if c.kind == KindSorted {
			sortKey = element // the score followed by the member
		}
		if i > 0 && bytes.Compare(previous, sortKey) >= 0 {
			return false
		}
		previous = sortKey
	}
	return true
}

// keyFilter is a small Bloom filter with a single hash function. It lets canPackAsIs skip the
// search for a duplicate for most keys.
type keyFilter [16]uint64

// add adds a key and reports whether it may have been added before.
func (f *keyFilter) add(key []byte) (maybeSeen bool) {
	h := elementHash(key)
	// The low 10 bits of the hash select one of the 1024 bits: 4 for the word and 6 for the bit in
	// it.
	word := &f[h>>6&15]
	bit := uint64(1) << (h & 63)
	maybeSeen = *word&bit != 0
	*word |= bit
	return maybeSeen
}

// fillTrees stores the elements in tree form. It sorts them into tree order first, so that the
// trees can be built bottom-up, which is faster than inserting and produces full nodes. If two
// elements have the same key, it returns false and leaves the collection unchanged.
func (c *Collection) fillTrees(n int, at func(i int) Element) (filled bool) {
	mainOrder, distinct := sortElements(c.main.order, n, at)
	// Only a sorted set indexes its members in a second tree.
	var memberOrder []sortItem
	if c.kind == KindSorted && distinct {
		memberOrder, distinct = sortElements(byName, n, at)
	}
	if !distinct {
		return false
	}
	c.grow()
	c.takeTrees()

	main := filler{tree: &c.main}
	for _, p := range mainOrder {
		main.add(c.stored(c.encode(at(p.i))), p.key)
	}
	main.end()

	// Build a sorted set's second tree. Long members are added afterward, because that tree stores
	// only a stub for them (see stub.go).
	members := filler{tree: &c.members}
	hasLong := false
	for _, p := range memberOrder {
		if e := at(p.i); isLong(e.Key) {
			hasLong = true
		} else {
			members.add(c.memberOf(c.encode(e)), p.key)
		}
	}
	members.end()
	if hasLong {
		c.addLongMembers()
	}

	// The second tree of a hash indexes the fields that have an expiry time.
	if c.kind == KindHash {
		for i := range n {
			if field := at(i); field.ExpireAt != 0 {
				c.addTime(c.encode(field))
			}
		}
	}
	return true
}

// StreamElements accumulates the elements of a new stream, to be passed to FillStream.
type StreamElements struct {
	bytes []byte // keys and values
	list  []streamElement
}

// streamElement holds the offsets of one element in StreamElements.bytes.
type streamElement struct{ key, value, end int }

// Add adds a stream entry or, if side is true, an element of the stream's Side, the second ordered
// map that holds its counters, consumer groups, consumers and pending entries (see
// Collection.Side). It copies the key and the value.
func (l *StreamElements) Add(side bool, key, value []byte) {
	e := streamElement{key: len(l.bytes)}
	prefix := byte(streamKey)
	if side {
		prefix = sideKey
	}
	l.bytes = append(append(l.bytes, prefix), key...)
	e.value = len(l.bytes)
	l.bytes = append(l.bytes, value...)
	e.end = len(l.bytes)
	l.list = append(l.list, e)
}

// Reset removes all elements. Small buffers are retained for reuse.
func (l *StreamElements) Reset() {
	const maxRetained = 64 << 10
	if cap(l.bytes) > maxRetained || cap(l.list) > maxRetained/64 {
		*l = StreamElements{}
	}
	l.bytes = l.bytes[:0]
	l.list = l.list[:0]
}

// FillStream bulk-loads the elements of l into an empty stream. It is equivalent to calling Set for
// each element in turn, but faster.
func (c *Collection) FillStream(l *StreamElements) {
	keyOf := func(e streamElement) []byte { return l.bytes[e.key:e.value] }
	compare := func(a, b streamElement) int { return bytes.Compare(keyOf(a), keyOf(b)) }
	if !slices.IsSortedFunc(l.list, compare) {
		slices.SortStableFunc(l.list, compare)
	}
	// Remove duplicates in place. When several elements have the same key, the one added last wins.
	n := 0
	for i, e := range l.list {
		if i+1 == len(l.list) || compare(e, l.list[i+1]) != 0 {
			l.list[n] = e
			n++
		}
	}
	c.Fill(n, func(i int) Element {
		e := l.list[i]
		return Element{Key: keyOf(e), Value: l.bytes[e.value:e.end]}
	})
}
