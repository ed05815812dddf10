package rdb

import (
	"encoding/binary"
	"strconv"
)

var le = binary.LittleEndian

// This file handles the compact encodings in which Redis packs a small collection into a single
// string:
//
//	intset     width u32 | count u32 | little-endian integers of that width
//	listpack   total bytes u32 | count u16 | entries | 0xFF         Redis 7 and later, and streams
//	           entry: encoding and data | their length, for reading backward (see Form)
//	ziplist    total bytes u32 | last entry's offset u32 | count u16 | entries | 0xFF     before Redis 7
//	           entry: previous entry's length | encoding and data
//	zipmap     count u8 | entries | 0xFF                            hashes before Redis 2.6
//	           entry: length | field | length | padding size u8 | value | padding
//	           length: u8 below 254, or 254 followed by u32

// unknownCount is the count in the header of a listpack or ziplist whose entries must be counted.
const unknownCount = 1<<16 - 1

// integers decodes an intset into decimal strings. The result is valid until the next call to
// integers or packed. Like the other decoders in this file, it reports corrupt input by recording
// an error with d.fail, and calls d.mayRead to enforce the caller's limit on the number of
// elements.
func (d *decoder) integers(b []byte) (members [][]byte) {
	if len(b) < 8 {
		d.fail(ErrBadValue)
		return nil
	}
	width := le.Uint32(b)
	n := le.Uint32(b[4:])
	b = b[8:]
	knownWidth := width == 2 || width == 4 || width == 8
	if !knownWidth || uint64(n)*uint64(width) != uint64(len(b)) {
		d.fail(ErrBadValue)
		return nil
	}
	members = d.parts[:0]
	for previous := int64(0); len(b) > 0 && d.mayRead(1); b = b[width:] {
		member := signed(b[:width])
		d.verify(len(members) == 0 || member > previous)
		members = append(members, d.number(member))
		previous = member
	}
	d.parts = members[:0]
	return members
}

// packed decodes a listpack. For example, the listpack with the entries "a" and 5 is, in
// hexadecimal:
//
//	0c 00 00 00  02 00  81 61 02  05 01  ff
//	total bytes  count  "a"       5      terminator
//
// The result is valid until the next call to packed or integers, because both reuse d.parts.
func (d *decoder) packed(b []byte) (parts [][]byte) {
	parts = d.parts[:0]
	l := d.listpack(b)
	for !l.done() {
		parts = append(parts, l.next())
	}
	l.end()
	d.parts = parts[:0]
	return parts
}

// listpack iterates over the entries of a listpack. Once d has failed, its methods return zero
// values.
type listpack struct {
	d     *decoder
	b     []byte // remaining entries, followed by the terminator
	count int    // number of entries according to the header
	read  int    // number of entries read so far
}

func (d *decoder) listpack(b []byte) listpack {
	// An empty listpack is a 6-byte header and the terminator.
	if len(b) < 7 || uint64(le.Uint32(b)) != uint64(len(b)) {
		d.fail(ErrBadValue)
		return listpack{d: d}
	}
	return listpack{d: d, b: b[6:], count: int(le.Uint16(b[4:]))}
}

// end checks that only the terminator is left, and that the header counted the entries correctly.
func (l *listpack) end() {
	l.d.verify(string(l.b) == "\xff" && (l.read == l.count || l.count == unknownCount))
}

// done reports whether all entries have been read.
func (l *listpack) done() bool {
	if len(l.b) == 0 {
		l.d.fail(ErrBadValue)
		return true
	}
	return l.b[0] == 0xff
}

// next reads an entry and returns it as a string.
func (l *listpack) next() []byte {
	if !l.d.mayRead(1) {
		l.b = nil
		return nil
	}
	text, n := l.entry()
	if text == nil && l.d.err == nil {
		return l.d.number(n)
	}
	return text
}

// number reads an entry that must be an integer.
func (l *listpack) number() int64 {
	text, n := l.entry()
	if text != nil {
		var err error
		n, err = strconv.ParseInt(string(text), 10, 64)
		l.d.require(err == nil)
	}
	return n
}

// length reads an entry that must be a nonnegative integer.
func (l *listpack) length() int64 {
	n := l.number()
	l.d.verify(n >= 0)
	return n
}

// entry reads an entry. If text is nil, the entry is the integer n.
func (l *listpack) entry() (text []byte, n int64) {
	if l.done() {
		l.d.fail(ErrBadValue)
		return nil, 0
	}
	text, n, size := packedEntry(l.b)
	back := 1
	// Most entries are short enough for a trailing length of one byte, which is checked inline.
	if size >= 1<<7 || size == len(l.b) || l.b[size] != byte(size) {
		back = l.d.back(l.b[size:], size)
	}
	if size == 0 || size+back > len(l.b) {
		l.d.fail(ErrBadValue)
		l.b = nil
		return nil, 0
	}
	l.b = l.b[size+back:]
	l.read++
	return text, n
}

// packedEntry decodes the listpack entry at the start of b. If text is nil, the entry is the
// integer n. size is the length of the entry's encoding and data, or 0 if the entry is corrupt.
func packedEntry(b []byte) (text []byte, n int64, size int) {
	head := 1   // header size of a string
	length := 0 // length of a string
	width := 0  // width of an integer
	// The first byte selects the encoding. In order, the cases are a 7-bit integer, a string with a
	// 6-bit length, a 13-bit integer, strings with 12- and 32-bit lengths, integers of 2 to 4
	// bytes, and an 8-byte integer.
	switch first := int(b[0]); {
	case first < 0x80:
		return nil, int64(first), 1
	case first < 0xc0:
		length = first & 0x3f
	case first < 0xe0 && len(b) > 1:
		return nil, int64(first&0x1f<<8|int(b[1])) << 51 >> 51, 2 // sign-extend from 13 bits
	case first < 0xf0 && len(b) > 1:
		head = 2
		length = first&0x0f<<8 | int(b[1])
	case first == 0xf0 && len(b) >= 5:
		head = 5
		length = int(le.Uint32(b[1:]))
	case first >= 0xf1 && first <= 0xf3:
		width = first - 0xf1 + 2
	case first == 0xf4:
		width = 8
	default:
		return nil, 0, 0
	}
	switch {
	case width > 0 && width < len(b):
		return nil, signed(b[1 : 1+width]), 1 + width
	case width > 0 || length > len(b)-head:
		return nil, 0, 0
	}
	return b[head : head+length : head+length], 0, head + length
}

// zipmap decodes a zipmap into alternating fields and values.
func (d *decoder) zipmap(b []byte) (parts [][]byte) {
	z := decoder{b: b}
	length := func() uint64 {
		n := z.u8()
		if n < 254 {
			return uint64(n)
		}
		z.require(n == 254)
		return uint64(uint32(signed(z.take(4))))
	}
	count := int(z.u8())
	for len(z.b) > 0 && z.b[0] != 0xff && d.mayRead(2) {
		field := z.take(length())
		size := length()
		unused := z.u8()
		parts = append(parts, field, z.take(size))
		z.take(uint64(unused))
	}
	if z.err != nil || len(z.b) != 1 {
		d.fail(ErrBadValue)
		return nil
	}
	d.verify(2*count == len(parts) || count == 254) // 254 means that the entries must be counted
	return parts
}

// zipped decodes a ziplist.
func (d *decoder) zipped(b []byte) (parts [][]byte) {
	// An empty ziplist is a 10-byte header and the terminator.
	if len(b) < 11 {
		d.fail(ErrBadValue)
		return nil
	}
	total := int64(len(b))
	header := b[:10]
	var previous int64 // size of the previous entry
	for b = b[10:]; len(b) > 0 && b[0] != 0xff && d.mayRead(1); {
		// The previous entry's length is one byte, or 0xFE followed by four bytes.
		prevLenBytes := 1
		if b[0] == 0xfe {
			prevLenBytes = 5
		}
		if len(b) <= prevLenBytes {
			break
		}
		prevLen := int64(b[0])
		if prevLenBytes == 5 {
			prevLen = int64(le.Uint32(b[1:]))
		}
		d.verify(prevLen == previous)
		part, size := d.zippedEntry(b[prevLenBytes:])
		if size == 0 {
			break
		}
		parts = append(parts, part)
		previous = int64(prevLenBytes + size)
		b = b[previous:]
	}
	if len(b) != 1 || b[0] != 0xff {
		d.fail(ErrBadValue)
		return nil
	}
	count := int(le.Uint16(header[8:]))
	d.verify(int64(le.Uint32(header)) == total)
	d.verify(int64(le.Uint32(header[4:])) == total-1-previous)
	d.verify(count == len(parts) || count == unknownCount)
	return parts
}

// zippedEntry decodes the ziplist entry at the start of b, and returns it as a string. size is the
// length of the entry's encoding and data, or 0 if the entry is corrupt.
func (d *decoder) zippedEntry(b []byte) (part []byte, size int) {
	first := b[0]
	head := 1 // header size of a string
	n := 0    // length of a string
	switch first >> 6 {
	case 0:
		n = int(first)
	case 1:
		if len(b) < 2 {
			return nil, 0
		}
		head = 2
		n = int(first&0x3f)<<8 | int(b[1])
	case 2:
		if len(b) < 5 {
			return nil, 0
		}
		head = 5
		n = int(binary.BigEndian.Uint32(b[1:]))
	default:
		// The entry is an integer. The first byte either selects its width or, from 0xF1 to 0xFD,
		// encodes the values 0 to 12 directly.
		width := map[uint8]int{0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1}[first]
		switch {
		case width == 0 && first >= 0xf1 && first <= 0xfd:
			return d.number(int64(first&0x0f) - 1), 1
		case width == 0 || len(b) < 1+width:
			return nil, 0
		}
		return d.number(signed(b[1 : 1+width])), 1 + width
	}
	if n > len(b)-head {
		return nil, 0
	}
	return b[head : head+n : head+n], head + n
}

// appendPacked appends a listpack that contains parts.
func appendPacked(dst []byte, parts [][]byte, form Form) []byte {
	start := len(dst)
	// Leave space for the header, which is filled in at the end.
	dst = append(dst, 0, 0, 0, 0, 0, 0)
	for _, p := range parts {
		at := len(dst)
		// Store a string as an integer only if formatting the integer reproduces it exactly.
		n, err := strconv.ParseInt(string(p), 10, 64)
		if err == nil && len(p) < 21 && string(strconv.AppendInt(nil, n, 10)) == string(p) {
			dst = appendPackedInt(dst, n)
		} else {
			dst = appendPackedText(dst, p)
		}
		dst = form.appendBack(dst, len(dst)-at)
	}
	dst = append(dst, 0xff)
	le.PutUint32(dst[start:], uint32(len(dst)-start))
	le.PutUint16(dst[start+4:], uint16(min(len(parts), unknownCount)))
	return dst
}

// appendPackedInt appends n in the shortest listpack encoding; see packedEntry.
func appendPackedInt(dst []byte, n int64) []byte {
	switch {
	case n >= 0 && n < 128:
		return append(dst, byte(n))
	case n >= -1<<12 && n < 1<<12:
		return append(dst, 0xc0|byte(n>>8)&0x1f, byte(n))
	case n >= -1<<15 && n < 1<<15:
		return le.AppendUint16(append(dst, 0xf1), uint16(n))
	case n >= -1<<23 && n < 1<<23:
		return append(dst, 0xf2, byte(n), byte(n>>8), byte(n>>16))
	case n >= -1<<31 && n < 1<<31:
		return le.AppendUint32(append(dst, 0xf3), uint32(n))
	}
	return le.AppendUint64(append(dst, 0xf4), uint64(n))
}

func appendPackedText(dst, p []byte) []byte {
	switch n := len(p); {
	case n < 64:
		dst = append(dst, 0x80|byte(n))
	case n < 4096:
		dst = append(dst, 0xe0|byte(n>>8), byte(n))
	default:
		dst = le.AppendUint32(append(dst, 0xf0), uint32(n))
	}
	return append(dst, p...)
}
