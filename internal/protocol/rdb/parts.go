package rdb

import "strings"

// This file lets a Reader return a large collection from a Redis snapshot (RDB) file in parts, so
// that the collection never has to be in memory all at once. Each part is encoded as a smaller
// value of the same type. For example, a hash with five fields might be returned as follows, where
// the number is the item count:
//
//	in the file   type key 5 f1 v1 f2 v2 f3 v3 f4 v4 f5 v5
//	part 1        type 3 f1 v1 f2 v2 f3 v3
//	part 2        type 2 f4 v4 f5 v5
//
// The Reader finds the boundaries between items using the type's shape, a pattern that describes
// its encoding (see shapes). In a shape, t is a string, l is a length, 8 is eight bytes, and
// parentheses are a count followed by that many items. A hash has the shape "(tt)". decoder.skip
// advances past data of a given shape.

// partState tracks a Reader's progress through a value that it returns in parts. See
// Options.PartBytes.
type partState struct {
	head []byte // type code and any data before the item count
	item string // shape of one item
	tail string // shape of the data after the last item, such as a stream's groups
	left uint64 // number of items remaining
	raw  []byte // backing array for Entry.Raw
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
	// r.d.b is the unread tail of r.buf, so the part starts at the current read position.
	r.begin = len(r.buf) - len(r.d.b)
	// Compressed strings count toward PartBytes at their decompressed size. r.at is the offset in
	// the file, and r.d.saved is the number of bytes that decompression would add.
	end := r.at() + r.d.saved + int64(r.options.PartBytes)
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
	if r.entry.Part > 0 || p.left > 0 {
		r.entry.Part++
	}
	p.raw = appendLength(append(p.raw[:0], p.head...), items)
	p.raw = append(p.raw, r.buf[r.begin:len(r.buf)-len(r.d.b)]...)
	r.entry.Raw = p.raw
	return true
}
