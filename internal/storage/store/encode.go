package store

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// AppendTo appends an encoding of the collection to dst, in the format that Load reads. The
// encoding does not depend on how the collection is stored in memory, which is as one packed byte
// string if it is small and as B+trees if it is large.
//
// The encoding starts with the number of elements. Each element follows as its score, key and
// value, omitting those that its kind does not have. Keys and values are prefixed with their
// lengths. For example, the hash {"a": "xy"} is encoded as the bytes 1, 1, 'a', 2, 'x', 'y'.
//
// A stream is followed by the encoding of its Side, a nested collection that holds its consumer
// groups and other metadata. A hash is followed by the name and expiry time of each field that
// expires.
func (c *Collection) AppendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(c.Len()))
	for _, e := range c.From(0) {
		if c.kind == KindSorted {
			dst = le.AppendUint64(dst, math.Float64bits(e.Score))
		}
		if c.kind != KindList {
			dst = appendLengthPrefixed(dst, e.Key)
		}
		if c.kind != KindSet && c.kind != KindSorted {
			dst = appendLengthPrefixed(dst, e.Value)
		}
	}
	// A Side also has the kind KindStream, but it has a parent and no Side of its own.
	if c.kind == KindStream && c.parent == nil {
		return c.side.AppendTo(dst)
	}
	// A large hash indexes its expiring fields in the members tree, so it has none if that tree is
	// empty.
	if c.kind == KindHash && (!c.large || c.members.root != 0) {
		for _, e := range c.From(0) {
			if e.ExpireAt != 0 {
				dst = binary.AppendUvarint(appendLengthPrefixed(dst, e.Key), uint64(e.ExpireAt))
			}
		}
	}
	return dst
}

// AppendValue appends the value of an entry returned by Find to dst. A collection is encoded in the
// format that Collection.Load reads, and a blob (a string or a Bloom filter) is appended unchanged.
func (e *Entry) AppendValue(dst []byte) []byte {
	if IsBlob(e.Kind) {
		e.Load()
		return append(dst, e.Value...)
	}
	var c Collection
	c.view(e)
	return c.AppendTo(dst)
}

func appendLengthPrefixed(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

var errCorruptCollection = errors.New("store: corrupt collection encoding")

// Load replaces the collection's elements with those in b, which must have been encoded by
// AppendTo. If Load returns an error, the collection may contain some of the new elements.
func (c *Collection) Load(b []byte) error {
	if c.large {
		// Release the old trees. They may have been shared with another table, so switch back to
		// this table's node allocator.
		c.takeTrees()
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
	// Any remaining bytes are pairs of a field name and its expiry time.
	for c.kind == KindHash && len(d.Unread) > 0 {
		field := d.Bytes()
		if at := int64(d.Number()); at <= 0 || !c.SetExpiry(field, at) {
			return errCorruptCollection
		}
	}
	if d.Failed || len(d.Unread) > 0 {
		return errCorruptCollection
	}
	return nil
}

// load decodes an element count and that many elements from d, and adds them to the collection. It
// stops early if d fails.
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
		case c.kind == KindStream: // Set handles both a stream and its Side
			c.Set(e.Key, e.Value)
		default:
			c.Add(e)
		}
	}
}

// readScore decodes a sorted set score. It marks d as failed if the score is NaN.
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
