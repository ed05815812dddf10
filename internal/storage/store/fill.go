package store

import (
	"bytes"
	"slices"
)

// Fill stores n elements in an empty collection that is not a stream (see FillStream). The result
// is that of Set, SetScore or Insert for one after the other, but Fill takes less time. at returns
// element i; its slices must not be views into the collection.
func (c *Collection) Fill(n int, at func(i int) Element) {
	if n == 0 {
		return
	}
	if c.kind == KindHash {
		for i := range n {
			c.noteFieldExpiry(at(i).ExpireAt)
		}
	}
	fits, filled := c.fillPacked(n, at)
	if !fits {
		filled = c.fillTrees(n, at)
	}
	if filled {
		return
	}
	// The fast paths cannot handle duplicate keys, or sort a packed value. They have changed nothing.
	for i := range n {
		c.Add(at(i))
	}
}

// encode returns the stored form of an element, which is valid until the next call.
func (c *Collection) encode(e Element) []byte {
	if c.kind == KindSorted {
		return c.write(e.Key, nil, scoreBits(e.Score))
	}
	return c.write(e.Key, e.Value, uint64(e.ExpireAt))
}

// Add adds an element, or replaces the element with the same key. For a stream, use Set.
func (c *Collection) Add(e Element) {
	switch c.kind {
	case KindList:
		c.Insert(c.Len(), e.Value)
	case KindSorted:
		c.SetScore(e.Key, e.Score)
	case KindHash, KindStream:
		c.noteFieldExpiry(e.ExpireAt)
		c.add(e.Key, c.encode(e))
	default:
		c.Set(e.Key, e.Value)
	}
}

// fillPacked is Fill for a packed value. fits reports whether the elements are few and small enough for one.
// Even then, filled is false if they cannot be stored in the given order.
func (c *Collection) fillPacked(n int, at func(i int) Element) (fits, filled bool) {
	if n > packedCount {
		return false, false
	}
	// Encode all elements first, because their total size decides the width of the packed value's offsets.
	// Element i is data[starts[i]:starts[i+1]].
	var starts [packedCount + 1]int
	spare := &c.scratchBuffers[c.scratchIndex^1]
	data := (*spare)[:0]
	for i := range n {
		data = append(data, c.encode(at(i))...)
		if packedSize(i+1, len(data)) > packedMost {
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

// canPackAsIs reports whether the encoded elements of fillPacked have distinct keys, and are sorted if their
// kind requires that.
func (c *Collection) canPackAsIs(data []byte, starts []int) bool {
	if c.kind == KindList || c.kind == KindStream { // a list has no keys, and FillStream has sorted a stream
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
		if order.hashed() { // packed hashes and sets keep the order of insertion
			continue
		}
		sortKey := key
		if c.kind == KindSorted {
			sortKey = element // the score, then the member
		}
		if i > 0 && bytes.Compare(previous, sortKey) >= 0 {
			return false
		}
		previous = sortKey
	}
	return true
}

// keyFilter finds most keys that were not added before (a Bloom filter with one hash).
type keyFilter [16]uint64

// add adds a key and reports whether it may have been added before.
func (f *keyFilter) add(key []byte) (maybeSeen bool) {
	h := elementHash(key)
	word := &f[h>>6&15]
	bit := uint64(1) << (h & 63)
	maybeSeen = *word&bit != 0
	*word |= bit
	return maybeSeen
}

// fillTrees is Fill for trees. It adds the elements in the order of the trees, which is faster and
// leaves full nodes. It returns false, and changes nothing, if two elements have the same key.
func (c *Collection) fillTrees(n int, at func(i int) Element) (filled bool) {
	mainOrder, distinct := sortElements(c.main.order, n, at)
	var memberOrder []placed // only a sorted set has its members in a second tree
	if c.kind == KindSorted && distinct {
		memberOrder, distinct = sortElements(byField, n, at)
	}
	if !distinct {
		return false
	}
	c.grow()
	c.take()

	main := filler{tree: &c.main}
	for _, p := range mainOrder {
		main.add(c.stored(c.encode(at(p.i))), p.key)
	}
	main.end()

	members := filler{tree: &c.members}
	for _, p := range memberOrder {
		members.add(c.memberOf(c.encode(at(p.i))), p.key)
	}
	members.end()

	if c.kind == KindHash { // its second tree has the fields that expire
		for i := range n {
			if field := at(i); field.ExpireAt != 0 {
				c.addTime(c.encode(field))
			}
		}
	}
	return true
}

// StreamElements are the elements of a new stream, for FillStream.
type StreamElements struct {
	bytes []byte // keys and values
	list  []streamElement
}

// streamElement has the offsets of an element in StreamElements.bytes.
type streamElement struct{ key, value, end int }

// Add adds an entry of the stream, or an element of its Side. It copies the key and the value.
func (l *StreamElements) Add(side bool, key, value []byte) {
	e := streamElement{key: len(l.bytes)}
	first := byte(streamKey)
	if side {
		first = sideKey
	}
	l.bytes = append(append(l.bytes, first), key...)
	e.value = len(l.bytes)
	l.bytes = append(l.bytes, value...)
	e.end = len(l.bytes)
	l.list = append(l.list, e)
}

// Reset removes all elements. It keeps a little memory for others.
func (l *StreamElements) Reset() {
	const keep = 64 << 10
	if cap(l.bytes) > keep || cap(l.list) > keep/64 {
		*l = StreamElements{}
	}
	l.bytes = l.bytes[:0]
	l.list = l.list[:0]
}

// FillStream stores all elements in an empty stream. The result is that of Set for one after the
// other, but FillStream takes less time.
func (c *Collection) FillStream(l *StreamElements) {
	keyOf := func(e streamElement) []byte { return l.bytes[e.key:e.value] }
	compare := func(a, b streamElement) int { return bytes.Compare(keyOf(a), keyOf(b)) }
	if !slices.IsSortedFunc(l.list, compare) {
		slices.SortStableFunc(l.list, compare)
	}
	// Remove duplicates in place. Of the elements with equal keys, the one that was added last stays.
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
