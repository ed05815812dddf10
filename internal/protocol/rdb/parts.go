package rdb

import "strings"

// This file lets a Reader return a large collection in parts, so that the collection never has to
// be in memory all at once. Each part is encoded as a smaller value of the same type. The Reader
// finds the boundaries between items using the type's shape, a pattern that describes its encoding
// (see shapes).

// partState tracks a Reader's progress through a value that it returns in parts. See
// Reader.PartBytes.
type partState struct {
	head []byte // type code and any data before the item count
	item string // shape of one item
	tail string // shape of the data after the last item, such as a stream's groups
	left uint64 // number of items remaining
	raw  []byte // backing array for Reader.Raw
}

// divideShape splits a shape at its first parenthesized group, and reports whether there is one.
// For "8(tt)ll", it returns "8", "tt" and "ll".
func divideShape(shape string) (head, item, tail string, ok bool) {
	head, rest, _ := strings.Cut(shape, "(")
	item, tail, ok = strings.Cut(rest, ")")
	return head, item, tail, ok
}

// firstPart starts reading a value in parts. The input must be positioned at the value's item
// count.
func (r *Reader) firstPart(code uint8, head []byte, item, tail string) bool {
	p := &r.parts
	p.head = append(append(p.head[:0], code), head...)
	p.item = item
	p.tail = tail
	p.left = r.d.length()
	return r.nextPart()
}

// nextPart sets Raw to a self-contained value that holds the next run of items. Earlier items are
// discarded from the buffer.
func (r *Reader) nextPart() bool {
	p := &r.parts
	r.begin = len(r.buf) - len(r.d.b)
	// Compressed strings count toward PartBytes at their decompressed size.
	end := r.at() + r.d.saved + int64(r.PartBytes)
	var items uint64
	for ; items < p.left && r.at()+r.d.saved < end && r.d.err == nil; items++ {
		r.d.skip(p.item)
	}
	if items == p.left {
		r.d.skip(p.tail)
	}
	if r.d.err != nil {
		r.err = r.keyError(r.d.err)
		return false
	}
	p.left -= items
	// A value that fits in its first part is returned whole, with Part 0.
	if r.Part > 0 || p.left > 0 {
		r.Part++
	}
	p.raw = appendLength(append(p.raw[:0], p.head...), items)
	p.raw = append(p.raw, r.buf[r.begin:len(r.buf)-len(r.d.b)]...)
	r.Raw = p.raw
	return true
}
