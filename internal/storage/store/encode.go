package store

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/varint"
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
func (e *Entry) AppendValue(dst []byte) []byte {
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
	d := varint.Reader{Unread: b}
	c.load(&d)
	if c.kind == KindStream {
		c.side.load(&d)
	}
	for c.kind == KindHash && len(d.Unread) > 0 {
		field := d.Bytes()
		if at := int64(d.Number()); at <= 0 || !c.SetExpiry(field, at) {
			return errCollection
		}
	}
	if d.Failed || len(d.Unread) > 0 {
		return errCollection
	}
	return nil
}

// load adds the elements of one encoded list, until d fails.
func (c *Collection) load(d *varint.Reader) {
	for range d.Number() {
		var e Element
		if c.kind == KindSorted {
			e.Score = readScore(d)
		}
		if c.kind != KindList {
			e.Key = d.Bytes()
		}
		if c.kind != KindSet && c.kind != KindSorted {
			e.Value = d.Bytes()
		}
		switch {
		case d.Failed:
			return
		case c.kind == KindStream: // Set knows whether c is the stream or its Side
			c.Set(e.Key, e.Value)
		default:
			c.Add(e)
		}
	}
}

func readScore(d *varint.Reader) float64 {
	b := d.Fixed(8)
	if d.Failed {
		return 0
	}
	score := math.Float64frombits(le.Uint64(b))
	if math.IsNaN(score) {
		d.Fail()
	}
	return score
}
