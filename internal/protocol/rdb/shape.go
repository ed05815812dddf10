package rdb

import "strings"

// shapes describe where the value of each type ends, so that a file can be divided into values
// without decoding them:
//
//	t   a string          l   a length      i   16 bytes, the ID of a stream's entry
//	8   8 bytes           s   a score as text, with its length in one byte
//	4   4 bytes           m   data of a module: items, each after a length that names its kind, up to the kind 0
//	a   an array of Redis 8.8: see skipArray
//	()  a length, and then so many times what is in the parentheses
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
	codeStream:     "(tt)lll(tll(i8l)(t8(i)))",
	codeStream2:    "(tt)llllllll(tlll(i8l)(t8(i)))",
	codeStream3:    "(tt)llllllll(tlll(i8l)(t88(i)))",
	codeStream4:    "(tt)llllllll(tlll(i8l)(t88(i)))ll(t(tll))ll",
	codeStream5:    "(tt)llllllll(tlll(i8l)(t88(i))(i))ll(t(tll))ll",
}

// shapeOf returns the shape of a type, or "" if the type is unknown.
func shapeOf(code uint8) string {
	if int(code) < len(shapes) {
		return shapes[code]
	}
	return ""
}

// skip passes over data of a shape.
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
			if n := d.u8(); n < 253 { // the others are special values
				d.take(uint64(n))
			}
		case '(':
			end := i + closing(shape[i:])
			for range d.items {
				d.skip(shape[i+1 : end])
			}
			i = end
		}
	}
}

// arrayElements has the shape of each kind of element in an array: string, integer, double, short string.
const arrayElements = "t88t"

// skipArray passes over the number of elements, the optional cursor of ARINSERT, and the index,
// kind and value of each element.
func (d *decoder) skipArray() {
	n := d.length()
	if hasCursor := d.length() != 0; hasCursor {
		d.length()
	}
	for ; n > 0 && d.err == nil; n-- {
		d.length()
		kind := d.length()
		if kind >= uint64(len(arrayElements)) {
			d.fail(errBad)
			return
		}
		d.skip(arrayElements[kind : kind+1])
	}
}

// closing returns the place of the parenthesis that closes the first one.
func closing(shape string) int {
	open := 0
	return strings.IndexFunc(shape, func(c rune) bool {
		switch c {
		case '(':
			open++
		case ')':
			open--
		}
		return open == 0
	})
}

func (d *decoder) skipText() {
	n, special := d.header()
	switch {
	case special && n == textLZF:
		n = d.length()
		d.saved += max(int64(min(d.length(), maxText))-int64(min(n, maxText)), 0)
	case special && n > textLZF:
		d.fail(errBad)
	case special:
		n = 1 << n
	}
	d.take(n)
}
