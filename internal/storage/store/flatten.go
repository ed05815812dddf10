package store

import (
	"errors"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// Parts of a value. A TableView returns a large collection as several entries: first a FirstPart, then
// as many NextParts as it needs. All have the same key and metadata, and come directly one after
// the other.
const (
	Whole     = iota // the entry has its whole value
	FirstPart        // the value begins here; there may be more parts
	NextPart         // the value continues the one of the entry before
)

// partBytes is the length at which a part ends. Only a single element can make a part much longer.
const partBytes = 64 << 10

// flattener converts the large collections of a view to parts. A part contains elements in order,
// each with its length before it.
type flattener struct {
	waiting []Entry // with the roots as values
	walk    walk
	c       Collection // the first one that waits
	next    int        // its next element
	part    []byte
}

// add keeps an entry with a large collection for later. Its views must stay valid until it is flattened.
func (f *flattener) add(e *Entry) { f.waiting = append(f.waiting, *e) }

// read returns the next part, which is valid until the next call. The nodes do not change, because
// the view has a reference to the roots. So it needs no lock.
func (f *flattener) read() Entry {
	e := f.waiting[0]
	e.Part = NextPart
	if f.next == 0 {
		e.Part = FirstPart
		f.walk.valid = false
		f.c.view(&e)
	}
	f.part = f.part[:0]
	for ; f.next < f.c.total() && len(f.part) < partBytes; f.next++ {
		f.part = appendPart(f.part, f.c.raw(f.next, &f.walk))
	}
	if f.next == f.c.total() {
		f.waiting = f.waiting[1:]
		f.next = 0
	}
	e.Value = f.part
	e.nodes = nil
	return e
}

var errPart = errors.New("store: a part of a large collection is damaged")

// appendPart appends the elements of a part to the trees. It leaves no free space in the leaves, because the
// original may have none either, for example after Fill.
func (c *Collection) appendPart(b []byte) error {
	c.members.tight = true
	defer c.main.trimLastLeaf(&c.p)
	d := varint.Reader{Unread: b}
	o := c.main.order
	for len(d.Unread) > 0 {
		e := d.Bytes()
		if d.Failed || !validElement(c.kind, e) {
			return errPart
		}
		x := target{key: o.numberOf(e)}
		if o != byPlace {
			x.rest = o.keyOf(e)
		}
		c.main.seek(int(c.main.count), &c.p)
		hasPredecessor := c.p.pos > 0 && o != byPlace
		if hasPredecessor && o.compare(c.main.nodes.node(c.p.leaf).elem(o, c.p.pos-1), &x) >= 0 {
			return errPart
		}
		c.main.insert(&c.p, c.stored(e), uint8(x.key))
		c.addToIndex(e)
	}
	return nil
}

// Elements are the elements of a collection that is not in a table, in order. The second value reports whether the
// element belongs to the Side of a stream. An element is valid until the next one. The sequence can be iterated
// several times.
type Elements = iter.Seq2[Element, bool]

// EachInPart passes the elements in one or more concatenated parts to yield, as Elements does. more is false if yield
// has returned false, or if the parts are corrupt.
func EachInPart(kind uint8, parts []byte, yield func(e Element, side bool) bool) (more bool, err error) {
	for d := (varint.Reader{Unread: parts}); len(d.Unread) > 0; {
		e := d.Bytes()
		if d.Failed || !validElement(kind, e) {
			return false, errPart
		}
		side := kind == KindStream && byKey.keyOf(e)[0] == sideKey
		if !yield(read(kind, e), side) {
			return false, nil
		}
	}
	return true, nil
}

// validElement reports whether e can be an element.
func validElement(kind uint8, e []byte) bool {
	switch kind {
	case KindSet, KindList:
		return true
	case KindSorted:
		return len(e) >= 8
	case KindHash:
		if len(e) >= expiringHead && expiryOf(e) > 0 {
			e = e[expiringHead:]
		}
		return keyLength(e) >= 0
	case KindStream, KindDocument:
		return keyLength(e) > 0
	}
	return false
}

// keyLength returns the length of the key that appendKey has written at the start of e, or -1 if e does not
// start with a whole key.
func keyLength(e []byte) int {
	if len(e) == 0 || e[0] == expiring {
		return -1
	}
	length, at := uint64(e[0]), 1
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

// valid reports whether v can be the packed value of a collection.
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
