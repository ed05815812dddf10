package stream

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// entryFormat encodes and decodes a stream's entries. The encoding is part of the snapshot format.
//
// Most entries in a stream have the same field names and IDs that are close together, and the
// encoding takes advantage of both. A list of field names, called a shape, is stored only once per
// stream, and entries refer to it by its offset. An entry stores its own names only if there is no
// space left for another shape. The millisecond part of an ID is stored relative to a base, which
// is set when the first entry is added.
//
// In the layout below, "ordered" numbers are encoded by appendOrdered, and other numbers are
// uvarints:
//
//	key     ordered (ms - base) | ordered sequence number  if ms > base
//	        0 | 16-byte ID                                 otherwise
//	value   2 × shape offset + 1 | values                  if the entry has a shape
//	        2 × field count | names and values             otherwise
//	shape   length | field count | names
//
// In an entry with a shape, each value is encoded as 2 × length followed by its bytes, or as 2 × n
// + 1 if it is a non-negative integer n. All other names and values are prefixed with their length.
type entryFormat struct {
	hasBase bool
	base    uint64
	shapes  []byte // all shapes, concatenated
}

// maxShapeBytes limits the total size of a stream's shapes. It is small because every command
// copies the shapes when it opens the stream.
const maxShapeBytes = 512

// entryKey returns the collection key for an entry ID. The result is valid until the next call to
// key or entryKey.
func (s *stream) entryKey(id streamID) []byte {
	if id.Ms <= s.base {
		return id.append(append(s.scratch[:0], 0))
	}
	return appendOrdered(appendOrdered(s.scratch[:0], id.Ms-s.base), id.Seq)
}

// idOf is the inverse of entryKey.
func (f *entryFormat) idOf(key []byte) streamID {
	if key[0] == 0 {
		return streamIDOf(key[len(key)-16:])
	}
	ms, key := cutOrdered(key)
	seq, _ := cutOrdered(key)
	return streamID{f.base + ms, seq}
}

// appendOrdered appends n in a variable-length encoding of 1 to 9 bytes that sorts in numeric
// order. The encoding is big-endian, and the number of leading one bits gives the number of bytes
// that follow the first.
func appendOrdered(dst []byte, n uint64) []byte {
	// Each byte adds 7 bits of capacity, because it also costs one bit in the first byte. For
	// example, 127 is encoded as 7f and 128 as 80 80.
	extra := min((bits.Len64(n|1)-1)/7, 8)
	dst = append(dst, ^(byte(0xff)>>extra)|byte(n>>(8*extra)))
	for extra--; extra >= 0; extra-- {
		dst = append(dst, byte(n>>(8*extra)))
	}
	return dst
}

// cutOrdered decodes a number written by appendOrdered and returns the remaining bytes.
func cutOrdered(b []byte) (n uint64, rest []byte) {
	extra := bits.LeadingZeros8(^b[0])
	n = uint64(b[0] & (0xff >> extra))
	for _, next := range b[1 : 1+extra] {
		n = n<<8 | uint64(next)
	}
	return n, b[1+extra:]
}

// appendEntry appends the encoded value of an entry to dst, which must be empty. fields holds
// alternating names and values.
//
// For example, if a stream's first entry has the field a with the value 7, the shape 03 01 01 'a'
// is added at offset 0. The entry's value is then just 01 0f, which stands for shape offset 0
// (2×0+1) and the integer 7 (2×7+1).
func (f *entryFormat) appendEntry(dst []byte, fields [][]byte) []byte {
	at, ok := f.shapeOf(dst, fields)
	if !ok {
		// len(fields) is even, which is how readEntry recognizes an entry without a shape.
		dst = binary.AppendUvarint(dst, uint64(len(fields)))
		for _, field := range fields {
			dst = command.AppendBytes(dst, field)
		}
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(2*at+1))
	for i := 1; i < len(fields); i += 2 {
		// ParseInt accepts only the canonical form of a number, so decoding restores the same
		// bytes.
		if n, ok := resp.ParseInt(fields[i]); ok && n >= 0 {
			dst = binary.AppendUvarint(dst, 2*uint64(n)+1)
		} else {
			dst = append(binary.AppendUvarint(dst, 2*uint64(len(fields[i]))), fields[i]...)
		}
	}
	return dst
}

// shapeOf returns the offset of the shape that matches the entry's field names, adding the shape if
// it is new. ok is false if a new shape would exceed maxShapeBytes. scratch must be an empty
// buffer.
func (f *entryFormat) shapeOf(scratch []byte, fields [][]byte) (at int, ok bool) {
	shape := binary.AppendUvarint(scratch, uint64(len(fields)/2))
	for i := 0; i < len(fields); i += 2 {
		if len(shape)+len(fields[i]) > maxShapeBytes {
			return 0, false
		}
		shape = command.AppendBytes(shape, fields[i])
	}
	for at < len(f.shapes) {
		known, rest, _ := command.CutBytes(f.shapes[at:])
		if bytes.Equal(known, shape) {
			return at, true
		}
		at = len(f.shapes) - len(rest)
	}
	if at+binary.MaxVarintLen16+len(shape) > maxShapeBytes {
		return 0, false
	}
	f.shapes = command.AppendBytes(f.shapes, shape)
	return at, true
}

// entryReader iterates over an encoded entry, returning field names and values alternately.
// remaining is the number of names and values not yet returned. If shaped is false, the names are
// interleaved with the values instead of coming from a shape.
type entryReader struct {
	remaining     int
	shaped        bool
	names, values []byte
}

func (f *entryFormat) readEntry(value []byte) entryReader {
	n, size := binary.Uvarint(value)
	if n%2 == 0 {
		return entryReader{remaining: int(n), values: value[size:]}
	}
	shape, _, _ := command.CutBytes(f.shapes[n/2:])
	fields, at := binary.Uvarint(shape)
	return entryReader{remaining: 2 * int(fields), shaped: true, names: shape[at:], values: value[size:]}
}

// next returns the next name or value. The result aliases the stored data, except that a value
// stored as an integer is formatted and appended to digits.
func (r *entryReader) next(digits []byte) (b []byte) {
	r.remaining--
	switch {
	case !r.shaped:
		b, r.values, _ = command.CutBytes(r.values)
	// An odd remainder means that a value is still to come, so this item is a name.
	case r.remaining%2 == 1:
		b, r.names, _ = command.CutBytes(r.names)
	default:
		n, size := binary.Uvarint(r.values)
		r.values = r.values[size:]
		if n%2 == 1 {
			return strconv.AppendUint(digits, n/2, 10)
		}
		b = r.values[:n/2]
		r.values = r.values[n/2:]
	}
	return b
}

func (f *entryFormat) writeEntry(w *resp.Writer, e store.Element) {
	w.Array(2)
	f.writeContent(w, e)
}

// writeClaimed writes an entry in the format of XREADGROUP with CLAIM, which adds the milliseconds
// since the entry's last delivery and the number of previous deliveries.
func (f *entryFormat) writeClaimed(w *resp.Writer, e store.Element, idle, deliveries int64) {
	w.Array(4)
	f.writeContent(w, e)
	w.Int(idle)
	w.Int(deliveries)
}

// writeContent writes an entry's ID and fields.
func (f *entryFormat) writeContent(w *resp.Writer, e store.Element) {
	writeStreamID(w, f.idOf(e.Key))
	var digits [20]byte
	r := f.readEntry(e.Value)
	for w.Array(r.remaining); r.remaining > 0; {
		w.Bulk(r.next(digits[:0]))
	}
}
