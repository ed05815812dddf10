package store

import (
	"bytes"
	"slices"
)

// Fill stores n elements in an empty collection that is not a stream (see FillStream). The result
// is that of Set, SetScore or Insert for one after the other, but Fill takes less time. at returns
// element i; its slices must not be views into the collection.
func (c *Collection) Fill(n int, at func(i int) Element) {
	for i := 0; i < n && c.kind == KindHash; i++ {
		if at(i).ExpireAt != 0 {
			c.stripe.table.fields.note()
			break
		}
	}
	small, done := c.fillPacked(n, at)
	if !small {
		done = c.fillTrees(n, at)
	}
	for i := 0; i < n && !done; i++ {
		c.store1(at(i))
	}
}

// encode writes an element to c.elem.
func (c *Collection) encode(e *Element) []byte {
	if c.kind == KindSorted {
		return c.write(e.Key, nil, scoreBits(e.Score))
	}
	return c.write(e.Key, e.Value, uint64(e.ExpireAt))
}

// store1 stores one element.
func (c *Collection) store1(e Element) {
	switch c.kind {
	case KindList:
		c.Insert(c.Len(), e.Value)
	case KindSorted:
		c.SetScore(e.Key, e.Score)
	case KindHash, KindStream:
		c.add(e.Key, c.encode(&e))
	default:
		c.Set(e.Key, e.Value)
	}
}

// fillPacked is Fill for a packed value. small reports whether the elements fit. Even then, done is
// false if they are not in order or if one of them replaces another.
func (c *Collection) fillPacked(n int, at func(i int) Element) (small, done bool) {
	if n == 0 || n > packedCount {
		return n == 0, n == 0
	}
	var ends [packedCount + 1]int
	var seen keyFilter
	done = true
	all := c.scratchBuffers[c.scratchIndex^1][:0]
	for i := range n {
		element := at(i)
		e := c.encode(&element)
		if key := c.main.order.keyOf(e); c.kind != KindList && c.kind != KindStream && done && seen.add(key) {
			for j := range i {
				done = done && string(c.main.order.keyOf(all[ends[j]:ends[j+1]])) != string(key)
			}
		}
		if i > 0 && c.kind == KindSorted {
			done = done && bytes.Compare(all[ends[i-1]:], e) < 0
		}
		if i > 0 && c.kind == KindDocument {
			done = done && bytes.Compare(byKey.keyOf(all[ends[i-1]:]), element.Key) < 0
		}
		if all = append(all, e...); packedSize(i+1, len(all)) > packedMost {
			return false, false
		}
		ends[i+1] = len(all)
	}
	c.scratchBuffers[c.scratchIndex^1] = all
	if !done {
		return true, false
	}
	w := newPackedWriter(c.scratchBuffers[c.scratchIndex], n, len(all))
	for _, start := range ends[:n] {
		w.start(start)
	}
	c.packed = append(w.v, all...)
	c.scratchBuffers[c.scratchIndex] = c.packed
	c.scratchIndex ^= 1
	c.changes++
	return true, true
}

// keyFilter finds most keys that were not added before (a Bloom filter with one hash).
type keyFilter [16]uint64

// add adds a key and reports whether it may have been added before.
func (f *keyFilter) add(key []byte) bool {
	h := elementHash(key)
	word := &f[h>>6&15]
	bit := uint64(1) << (h & 63)
	was := *word&bit != 0
	*word |= bit
	return was
}

// fillTrees is Fill for trees. It adds the elements in the order of the trees, which is faster and
// leaves full nodes. It returns false if an element replaces another.
func (c *Collection) fillTrees(n int, at func(i int) Element) bool {
	places, different := inOrder(c.main.order, n, at)
	var members []placed
	if c.kind == KindSorted && different {
		members, different = inOrder(byField, n, at)
	}
	if !different {
		return false
	}
	c.grow()
	c.take()
	f := filler{tree: &c.main}
	for _, p := range places {
		element := at(p.i)
		f.add(c.encode(&element), p.key)
	}
	f.end()
	f = filler{tree: &c.members}
	for _, p := range members {
		element := at(p.i)
		f.add(c.memberOf(c.encode(&element)), p.key)
	}
	f.end()
	for i := 0; i < n && c.kind == KindHash; i++ {
		if element := at(i); element.ExpireAt != 0 {
			c.addTime(c.encode(&element))
		}
	}
	return true
}

// StreamElements are the elements of a new stream, for FillStream.
type StreamElements struct {
	bytes []byte // keys and values
	list  []streamElement
}

// streamElement is an element in StreamElements.bytes.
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
	n := 0
	for i, e := range l.list { // of equal keys, the last one stays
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

// placed is element i with its number in an order.
type placed struct {
	key uint64
	i   int
}

// inOrder returns the places of n elements in an order, and whether all are different.
func inOrder(o order, n int, at func(i int) Element) (places []placed, different bool) {
	places = make([]placed, n)
	for i := range places {
		places[i].i = i
		if o != byPlace {
			element := at(i)
			places[i].key = o.targetOf(element.Key, scoreBits(element.Score)).key
		}
	}
	if o == byPlace {
		return places, true
	}
	compare := func(a, b placed) int {
		switch {
		case a.key < b.key:
			return -1
		case a.key > b.key:
			return 1
		}
		return bytes.Compare(at(a.i).Key, at(b.i).Key)
	}
	places = sortPlaces(places, compare)
	for i := 1; i < n; i++ {
		if places[i-1].key == places[i].key && compare(places[i-1], places[i]) == 0 {
			return places, false
		}
	}
	return places, true
}
