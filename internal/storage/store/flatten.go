package store

import (
	"errors"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// This file converts large collections, which are stored as trees, to and from flat byte strings
// called parts. Snapshots use parts so that a collection of any size can be written and loaded in
// small pieces.

// Values of Entry.Part. A TableView returns a large collection in pieces, as one FirstPart entry
// followed immediately by zero or more NextPart entries. All of them have the same key and
// metadata.
const (
	Whole     = iota // the entry contains the entire value
	FirstPart        // the value begins here, and more parts may follow
	NextPart         // the entry continues the previous entry's value
)

// partBytes is the target size of a part. A part ends with the element that reaches this size, so
// it is much longer only if that element is very large.
const partBytes = 64 << 10

// flattener serializes the large collections of a view into parts. A part is a sequence of
// length-prefixed elements in collection order.
type flattener struct {
	queue []Entry // queued entries, whose values are encoded roots
	walk  walk
	c     Collection // the collection in queue[0]
	next  int        // index of the next element of c
	part  []byte
}

// add queues an entry that holds a large collection. The entry's slices must remain valid until its
// last part has been read.
func (f *flattener) add(e *Entry) { f.queue = append(f.queue, *e) }

// read returns the next part, which is valid until the next call. No lock is needed, because the
// view holds a reference to the collection's roots, which prevents the nodes from being modified.
func (f *flattener) read() Entry {
	e := f.queue[0]
	e.Part = NextPart
	if f.next == 0 {
		e.Part = FirstPart
		f.walk.valid = false
		f.c.view(&e)
	}
	f.part = f.part[:0]
	for ; f.next < f.c.total() && len(f.part) < partBytes; f.next++ {
		f.part = appendLengthPrefixed(f.part, f.c.raw(f.next, &f.walk))
	}
	if f.next == f.c.total() {
		f.queue = f.queue[1:]
		f.next = 0
	}
	e.Value = f.part
	e.nodes = nil
	return e
}

var errCorruptPart = errors.New("store: a part of a large collection is corrupt")

// appendPart appends the elements in a part to the collection's trees. It returns errCorruptPart if
// an element is malformed or out of order. It does not reserve spare capacity in the leaves,
// because the original collection may have had none (after Fill, for example) and the loaded copy
// should not be larger.
func (c *Collection) appendPart(b []byte) error {
	c.members.tight = true
	defer c.main.trimLastLeaf(&c.p)
	d := varint.Reader{Unread: b}
	o := c.main.order
	var end path
	for len(d.Unread) > 0 {
		e := d.Bytes()
		if d.Failed || !validElement(c.kind, e) {
			return errCorruptPart
		}
		x := target{key: o.numberOf(e)}
		if o != byPosition {
			x.rest = o.keyOf(e)
		}
		c.main.seek(int(c.main.count), &end)
		var previous []byte
		// Except in a list, each element must sort strictly after the previous one.
		if end.pos > 0 && o != byPosition {
			previous = c.main.neighbor(&end, -1)
			if o.compare(previous, &x) >= 0 {
				return errCorruptPart
			}
		}
		if c.kind == KindSorted && !c.loadMember(previous, e) {
			return errCorruptPart
		}
		c.main.insert(&end, c.stored(e), uint8(x.key))
		c.addToIndex(e)
	}
	return nil
}

// Elements is an iterator over the elements of a collection that is not stored in a table, in
// collection order. The second value reports whether the element is part of a stream's metadata
// (see Side) rather than a stream entry. Each element is valid only until the next one is yielded.
// The sequence can be iterated more than once.
type Elements = iter.Seq2[Element, bool]

// EachInPart calls yield for each element in one or more concatenated parts, following the
// conventions of Elements. more is false if yield returned false or the parts are corrupt.
func EachInPart(kind uint8, parts []byte, yield func(e Element, side bool) bool) (more bool, err error) {
	for d := (varint.Reader{Unread: parts}); len(d.Unread) > 0; {
		e := d.Bytes()
		if d.Failed || !validElement(kind, e) {
			return false, errCorruptPart
		}
		side := kind == KindStream && byKey.keyOf(e)[0] == sideKey
		if !yield(decodeElement(kind, e), side) {
			return false, nil
		}
	}
	return true, nil
}

// validElement reports whether e is a well-formed element for a collection of the given kind.
func validElement(kind uint8, e []byte) bool {
	switch kind {
	case KindSet, KindList:
		return true
	case KindSorted:
		// An element begins with its 8-byte score.
		return len(e) >= 8
	case KindHash:
		if len(e) >= expiryHeaderLen && expiryOf(e) > 0 {
			e = e[expiryHeaderLen:]
		}
		return keyLength(e) >= 0
	case KindStream, KindDocument:
		// These keys always begin with a prefix byte, so they cannot be empty.
		return keyLength(e) > 0
	}
	return false
}

// keyLength returns the length of the key that appendKey encoded at the start of e, or -1 if e does
// not start with a complete key.
func keyLength(e []byte) int {
	if len(e) == 0 || e[0] == expiryMarker {
		return -1
	}
	length, at := uint64(e[0]), 1
	// The byte 255 means that the real length follows in four bytes.
	if length == 255 {
		if len(e) < 5 {
			return -1
		}
		length, at = load4(e[1:]), 5
	}
	if length > uint64(len(e)-at) {
		return -1
	}
	return int(length)
}

// valid reports whether v is a well-formed packed value for a collection of the given kind.
func (v packed) valid(kind uint8) bool {
	if len(v) == 0 {
		return kind == KindStream
	}
	if v.len() == 0 || v.data() > len(v) {
		return false
	}
	for i := range v.len() {
		from := v.start(i)
		to := v.start(i + 1)
		if from > to || to > len(v) || !validElement(kind, v[from:to]) {
			return false
		}
	}
	return true
}
