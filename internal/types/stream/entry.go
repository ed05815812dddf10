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

// entryFormat is how a stream stores its entries. It is part of the format of snapshots.
//
// Most entries of a stream have the same field names, and IDs that are close together. So a
// stream stores its first lists of names (shapes) only once, and the milliseconds of IDs as the
// distance from a base, which its first entry sets.
// Numbers are uvarints, unless they are ordered (appendOrdered):
//
//	key     ordered ms - base | ordered sequence number
//	        0 | ID 16                                             if ms ≤ base
//	value   2 × offset of its shape + 1 | values                  each is 2 × length | bytes, or 2 × integer + 1
//	        2 × fields | names and values, each after its length  if it has no shape
//	shape   length | fields | names, each after its length
type entryFormat struct {
	hasBase bool
	base    uint64
	shapes  []byte // one after the other
}

// maxShapeBytes limits the shapes of a stream together. Each command copies them.
const maxShapeBytes = 512

// entryKey returns the key of an entry, which is valid until the next call of key or entryKey.
func (s *stream) entryKey(id streamID) []byte {
	if id.Ms <= s.base {
		return id.append(append(s.scratch[:0], 0))
	}
	return appendOrdered(appendOrdered(s.scratch[:0], id.Ms-s.base), id.Seq)
}

// idOf returns the ID of the entry with this key.
func (f *entryFormat) idOf(key []byte) streamID {
	if key[0] == 0 {
		return streamIDOf(key[len(key)-16:])
	}
	ms, key := cutOrdered(key)
	seq, _ := cutOrdered(key)
	return streamID{f.base + ms, seq}
}

// appendOrdered appends a number in 1 to 9 bytes that have the order of the numbers. It is
// big-endian, and begins with a one bit for each byte after the first.
func appendOrdered(dst []byte, n uint64) []byte {
	more := min((bits.Len64(n|1)-1)/7, 8)
	dst = append(dst, ^(byte(0xff)>>more)|byte(n>>(8*more)))
	for more--; more >= 0; more-- {
		dst = append(dst, byte(n>>(8*more)))
	}
	return dst
}

func cutOrdered(b []byte) (n uint64, rest []byte) {
	more := bits.LeadingZeros8(^b[0])
	n = uint64(b[0] & (0xff >> more))
	for _, next := range b[1 : 1+more] {
		n = n<<8 | uint64(next)
	}
	return n, b[1+more:]
}

// appendEntry writes the value of an entry to an empty buffer. fields are alternating names and values.
func (f *entryFormat) appendEntry(dst []byte, fields [][]byte) []byte {
	at, ok := f.shapeOf(dst, fields)
	if !ok {
		dst = binary.AppendUvarint(dst, uint64(len(fields)))
		for _, field := range fields {
			dst = command.AppendBytes(dst, field)
		}
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(2*at+1))
	for i := 1; i < len(fields); i += 2 {
		if n, ok := resp.ParseInt(fields[i]); ok && n >= 0 { // it accepts only the shortest form of a number
			dst = binary.AppendUvarint(dst, 2*uint64(n)+1)
		} else {
			dst = append(binary.AppendUvarint(dst, 2*uint64(len(fields[i]))), fields[i]...)
		}
	}
	return dst
}

// shapeOf returns the offset of an entry's shape. It adds a new shape if there is room. scratch is
// an empty buffer.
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

// entryReader returns the names and values of an entry in turns.
type entryReader struct {
	left          int
	shaped        bool
	names, values []byte
}

func (f *entryFormat) readEntry(value []byte) entryReader {
	n, size := binary.Uvarint(value)
	if n%2 == 0 {
		return entryReader{left: int(n), values: value[size:]}
	}
	shape, _, _ := command.CutBytes(f.shapes[n/2:])
	fields, at := binary.Uvarint(shape)
	return entryReader{left: 2 * int(fields), shaped: true, names: shape[at:], values: value[size:]}
}

// next returns a view of the next string, or appends it to digits if it is an integer.
func (r *entryReader) next(digits []byte) (b []byte) {
	r.left--
	switch {
	case !r.shaped:
		b, r.values, _ = command.CutBytes(r.values)
	case r.left%2 == 1:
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

// writeClaimed writes an entry for XREADGROUP with CLAIM: also the milliseconds since its last
// delivery, and the number of deliveries before this one.
func (f *entryFormat) writeClaimed(w *resp.Writer, e store.Element, idle, times int64) {
	w.Array(4)
	f.writeContent(w, e)
	w.Int(idle)
	w.Int(times)
}

// writeContent writes the ID and the fields of an entry.
func (f *entryFormat) writeContent(w *resp.Writer, e store.Element) {
	writeStreamID(w, f.idOf(e.Key))
	var digits [20]byte
	r := f.readEntry(e.Value)
	for w.Array(r.left); r.left > 0; {
		w.Bulk(r.next(digits[:0]))
	}
}
