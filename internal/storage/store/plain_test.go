package store

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// sliceModel is a simple slice-based model of a collection, against which Collection is tested. Its
// methods mirror the methods of Collection. It keeps hashes and sets in insertion order, and
// streams and sorted sets in sorted order.
type sliceModel struct {
	kind     uint8
	elements []Element
	side     *sliceModel // a stream's metadata; see Collection.Side
}

func newSliceModel(kind uint8) *sliceModel {
	p := &sliceModel{kind: kind}
	if kind == KindStream {
		p.side = &sliceModel{kind: kind}
	}
	return p
}

func (p *sliceModel) clone() *sliceModel {
	c := &sliceModel{kind: p.kind, elements: slices.Clone(p.elements)}
	if p.side != nil {
		c.side = p.side.clone()
	}
	return c
}

func (p *sliceModel) find(key []byte) (i int, ok bool) {
	if p.kind == KindStream {
		return slices.BinarySearchFunc(p.elements, key, func(e Element, key []byte) int { return bytes.Compare(e.Key, key) })
	}
	i = slices.IndexFunc(p.elements, func(e Element) bool { return bytes.Equal(e.Key, key) })
	if i < 0 {
		return len(p.elements), false
	}
	return i, true
}

func (p *sliceModel) set(key, value []byte) (created bool) {
	i, ok := p.find(key)
	e := Element{Key: bytes.Clone(key), Value: bytes.Clone(value)}
	if ok {
		p.elements[i] = e
	} else {
		p.elements = slices.Insert(p.elements, i, e)
	}
	return !ok
}

func (p *sliceModel) setScore(member []byte, score float64) (created bool) {
	i, ok := p.find(member)
	if ok {
		p.elements = slices.Delete(p.elements, i, i+1)
	}
	e := Element{Key: bytes.Clone(member), Score: score}
	i, _ = slices.BinarySearchFunc(p.elements, e, compareScored)
	p.elements = slices.Insert(p.elements, i, e)
	return !ok
}

func compareScored(a, b Element) int {
	return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Key, b.Key))
}

func (p *sliceModel) delete(key []byte) bool {
	i, ok := p.find(key)
	if ok {
		p.elements = slices.Delete(p.elements, i, i+1)
	}
	return ok
}

// count returns the number of elements for which fn returns true.
func (p *sliceModel) count(fn func(e Element) bool) (n int) {
	for _, e := range p.elements {
		if fn(e) {
			n++
		}
	}
	return n
}

// sorted returns the elements in a canonical order, which is independent of insertion order for
// hashes and sets.
func sorted(kind uint8, elements []Element) []Element {
	if kind == KindHash || kind == KindSet {
		elements = slices.SortedFunc(slices.Values(elements), func(a, b Element) int { return bytes.Compare(a.Key, b.Key) })
	}
	return elements
}

func equalElements(a, b []Element) bool {
	return slices.EqualFunc(a, b, func(a, b Element) bool {
		return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Score == b.Score && a.ExpireAt == b.ExpireAt
	})
}

// allElements returns copies of all elements in a collection.
func allElements(c *Collection) (list []Element) {
	for _, e := range c.From(0) {
		list = append(list, Element{Key: bytes.Clone(e.Key), Value: bytes.Clone(e.Value), Score: e.Score, ExpireAt: e.ExpireAt})
	}
	return list
}

// describe formats the first 20 elements for a failure message.
func describe(elements []Element) string {
	var b strings.Builder
	for i, e := range elements {
		if i == 20 {
			b.WriteString("…")
			break
		}
		b.WriteString(" " + string(e.Key[:min(len(e.Key), 20)]) + "=" + string(e.Value[:min(len(e.Value), 10)]))
	}
	return b.String()
}
