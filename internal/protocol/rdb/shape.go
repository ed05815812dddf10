package rdb

import "strings"

// shapes describes the layout of each type's encoding in a small pattern language, so that a Reader
// can find the end of a value without decoding it:
//
//	t   a string
//	l   a length
//	4   4 bytes
//	8   8 bytes
//	i   a stream entry ID (16 bytes)
//	s   a score as text, preceded by a one-byte length
//	m   module data: items, each preceded by its kind as a length, terminated by kind 0
//	a   a Redis 8.8 array; see skipArray
//	()  a count, followed by that many occurrences of the shape in the parentheses
var shapes = [...]string{
	codeString: "t", codeListZip: "t", codeSetInts: "t", codeSetPack: "t",
	codeSortedZip: "t", codeSortedPack: "t", codeHashZip: "t", codeHashPack: "t",
	codeList: "(t)", codeListQuick: "(t)", codeListQuick2: "(lt)",
	codeSet:        "(t)",
	codeSortedText: "(ts)", codeSorted: "(t8)",
	codeHash: "(tt)", codeHashValkey: "(tt8)", codeHashTimes: "8(ltt)", codeHashPackTime: "8t",
	codeHashZipmap: "t",
	codeArray:      "a",
	codeModule:     "lm",
	// This reads as: blocks (first ID, listpack), the length, the two halves of the last ID, and
	// the groups. Each group has a name, a last ID, pending entries (i8l) and consumers (t8(i)).
	// Later formats add fields; see decoder.stream.
	codeStream:  "(tt)lll(tll(i8l)(t8(i)))",
	codeStream2: "(tt)llllllll(tlll(i8l)(t8(i)))",
	codeStream3: "(tt)llllllll(tlll(i8l)(t88(i)))",
	codeStream4: "(tt)llllllll(tlll(i8l)(t88(i)))ll(t(tll))ll",
	codeStream5: "(tt)llllllll(tlll(i8l)(t88(i))(i))ll(t(tll))ll",
}

// shapeOf returns the shape for a type code, or "" if the code is unknown.
func shapeOf(code uint8) string {
	if int(code) < len(shapes) {
		return shapes[code]
	}
	return ""
}

// skip advances past data of the given shape.
func (d *decoder) skip(shape string) {
	for i := 0; i < len(shape) && d.err == nil; i++ {
		switch shape[i] {
		case 't':
			d.skipText()
		case 'l':
			d.length()
		case 'i':
			d.take(16)
		case '8':
			d.take(8)
		case '4':
			d.take(4)
		case 'm':
			d.skipModuleData()
		case 'a':
			d.skipArray()
		case 's':
			if n := d.u8(); n < 253 { // 253 and above encode NaN and the infinities
				d.take(uint64(n))
			}
		case '(':
			end := i + matchingParen(shape[i:])
			for range d.items {
				d.skip(shape[i+1 : end])
			}
			i = end
		}
	}
}

// arrayElements lists the shape of each kind of array element: string, integer, double and short
// string.
const arrayElements = "t88t"

// skipArray advances past an array. It consists of the element count, the optional ARINSERT cursor,
// and each element's index, kind and value.
func (d *decoder) skipArray() {
	n := d.length()
	if hasCursor := d.length() != 0; hasCursor {
		d.length()
	}
	for ; n > 0 && d.err == nil; n-- {
		d.length()
		kind := d.length()
		if kind >= uint64(len(arrayElements)) {
			d.fail(ErrBadValue)
			return
		}
		d.skip(arrayElements[kind : kind+1])
	}
}

// matchingParen returns the index of the parenthesis that matches the one at the start of shape.
func matchingParen(shape string) int {
	depth := 0
	return strings.IndexFunc(shape, func(c rune) bool {
		switch c {
		case '(':
			depth++
		case ')':
			depth--
		}
		return depth == 0
	})
}

// skipText advances past a string without decoding it. For a compressed string, it adds the bytes
// saved by compression to d.saved.
func (d *decoder) skipText() {
	n, special := d.header()
	switch {
	case special && n == textLZF:
		n = d.length()
		size := min(d.length(), maxText)
		d.saved += max(int64(size)-int64(min(n, maxText)), 0)
		d.longest = max(d.longest, size)
	case special && n > textLZF:
		d.fail(ErrBadValue)
	case special:
		// The string is an integer of 1, 2 or 4 bytes.
		n = 1 << n
	}
	d.longest = max(d.longest, n)
	d.take(n)
}
