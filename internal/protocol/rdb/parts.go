package rdb

import "strings"

// partState is the progress of a value that a Reader returns in parts: see Reader.PartBytes.
type partState struct {
	head []byte // the type, and what precedes the number of items
	item string // the shape of an item
	tail string // the shape of what follows the last item, such as the groups of a stream
	left uint64 // items
	raw  []byte // the memory of Reader.Raw
}

// divideShape divides a shape at its first repetition, if it has one. For "8(tt)ll", the results are "8", "tt" and "ll".
func divideShape(shape string) (head, item, tail string, ok bool) {
	head, rest, _ := strings.Cut(shape, "(")
	item, tail, ok = strings.Cut(rest, ")")
	return head, item, tail, ok
}

// firstPart starts a value whose number of items comes next in the file.
func (r *Reader) firstPart(code uint8, head []byte, item, tail string) bool {
	p := &r.parts
	p.head = append(append(p.head[:0], code), head...)
	p.item = item
	p.tail = tail
	p.left = r.d.length()
	return r.nextPart()
}

// nextPart makes Raw a value with the next items. The earlier items leave the buffer.
func (r *Reader) nextPart() bool {
	p := &r.parts
	r.begin = len(r.buf) - len(r.d.b)
	end := r.at() + r.d.saved + int64(r.PartBytes) // a compressed string counts with its full length
	var items uint64
	for ; items < p.left && r.at()+r.d.saved < end && r.d.err == nil; items++ {
		r.d.skip(p.item)
	}
	if items == p.left {
		r.d.skip(p.tail)
	}
	if r.d.err != nil {
		r.err = r.damaged(r.d.err)
		return false
	}
	p.left -= items
	if r.Part > 0 || p.left > 0 {
		r.Part++
	}
	p.raw = appendLength(append(p.raw[:0], p.head...), items)
	p.raw = append(p.raw, r.buf[r.begin:len(r.buf)-len(r.d.b)]...)
	r.Raw = p.raw
	return true
}
