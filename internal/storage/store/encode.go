package store

import (
	"encoding/binary"
	"errors"
	"math"
)

// AppendTo appends all elements to dst, in the form that Load reads: their number, then their
// parts, each with its length. For a hash, the fields that expire follow, with their times.
func (c *Collection) AppendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(c.Len()))
	for _, e := range c.From(0) {
		if c.kind == KindSorted {
			dst = le.AppendUint64(dst, math.Float64bits(e.Score))
		}
		if c.kind != KindList {
			dst = appendPart(dst, e.Key)
		}
		if c.kind != KindSet && c.kind != KindSorted {
			dst = appendPart(dst, e.Value)
		}
	}
	if c.kind == KindStream && c.of == nil {
		return c.side.AppendTo(dst)
	}
	if c.kind == KindHash && (!c.large || c.members.root != 0) {
		for _, e := range c.From(0) {
			if e.ExpireAt != 0 {
				dst = binary.AppendUvarint(appendPart(dst, e.Key), uint64(e.ExpireAt))
			}
		}
	}
	return dst
}

// AppendValue appends the value of an entry that Find has returned, in the form that
// Collection.Load reads. A blob is appended as it is.
func (s *Stripe) AppendValue(dst []byte, h uint64, e *Entry) []byte {
	if IsBlob(e.Kind) {
		e.Load()
		return append(dst, e.Value...)
	}
	var c Collection
	c.view(e)
	return c.AppendTo(dst)
}

func appendPart(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

var errCollection = errors.New("store: the encoding of a collection is damaged")

// Load replaces all elements by those that AppendTo has encoded. After an error, the collection has
// some of them.
func (c *Collection) Load(b []byte) error {
	if c.large {
		c.take()
		c.drop()
		c.setNodes(c.stripe.shard.nodes)
	}
	c.changes++
	c.packed = nil
	d := decoder{b: b}
	c.load(&d)
	if c.kind == KindStream {
		c.side.load(&d)
	}
	for c.kind == KindHash && len(d.b) > 0 && !d.bad {
		field := d.part()
		at := int64(d.uvarint())
		d.bad = d.bad || at <= 0 || !c.SetExpiry(field, at)
	}
	if d.bad || len(d.b) > 0 {
		return errCollection
	}
	return nil
}

func (c *Collection) load(d *decoder) {
	for n := d.uvarint(); n > 0 && !d.bad; n-- {
		switch c.kind {
		case KindSorted:
			score := d.score()
			if member := d.part(); !d.bad {
				c.SetScore(member, score)
			}
		case KindSet:
			if member := d.part(); !d.bad {
				c.Set(member, nil)
			}
		case KindList:
			if value := d.part(); !d.bad {
				c.Insert(c.Len(), value)
			}
		default:
			key := d.part()
			value := d.part()
			if !d.bad {
				c.Set(key, value)
			}
		}
	}
}

// decoder reads numbers and parts until the data proves to be bad.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) uvarint() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.bad = true
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.bad = true
	}
	if d.bad {
		return nil
	}
	p := d.b[:n:n]
	d.b = d.b[n:]
	return p
}

func (d *decoder) part() []byte { return d.take(d.uvarint()) }

func (d *decoder) score() float64 {
	b := d.take(8)
	if d.bad {
		return 0
	}
	f := math.Float64frombits(le.Uint64(b))
	d.bad = f != f
	return f
}
