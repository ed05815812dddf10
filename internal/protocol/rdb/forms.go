package rdb

import (
	"bytes"
	"math/bits"
	"slices"
)

// A Form is one of the two encodings of the trailing length of a listpack entry. They differ only
// if the entry's size is 2^14-1, 2^21-1 or 2^28-1, which takes a string of 16,378, 2,097,146 or
// 268,435,450 bytes. For example, the size 16383 is written as follows:
//
//	7f ff      short form
//	00 ff ff   long form
//
// This package reads both forms. A server supports only the form that it writes, although nothing
// else in a file or payload identifies the form. A writer cannot avoid these sizes in a stream,
// which is always stored in listpacks, because a long string has only one encoding. All other types
// are written without listpacks.
//
// Forms are bits, so that a Form can also be a set of them.
type Form uint8

const (
	// ShortForm is used by Redis 8.8, Valkey 9.1 and later, and by Dump and Writer.
	ShortForm Form = 1 << iota
	// LongForm is used by older servers. It is the only form that VegaDB reads correctly at every
	// cluster version, so tools convert payloads to it before they send them to VegaDB.
	LongForm
)

// minFormBytes is the smallest entry size at which the forms differ.
const minFormBytes = 1<<14 - 1

// listpackCodes lists the type codes whose encodings contain listpacks.
var listpackCodes = []uint8{
	codeListQuick2, codeSetPack, codeSortedPack, codeHashPack, codeHashPackTime,
	codeStream, codeStream2, codeStream3, codeStream4, codeStream5,
}

// FormsOf returns the forms that a DUMP payload uses. The result is 0 for nearly all payloads,
// because they have no entry at which the forms differ. maxParts is as in Restorer.RestoreAtMost.
// For a corrupt payload, the result covers the part that could be read.
func FormsOf(payload []byte, maxParts int) Form {
	if len(payload) <= trailerBytes || !slices.Contains(listpackCodes, payload[0]) {
		return 0
	}
	// Most listpacks are too short for such an entry, which can be seen without decoding them.
	d := decoder{b: payload[1:]}
	if d.skip(shapeOf(payload[0])); d.longest < minFormBytes {
		return 0
	}
	var r Restorer
	_, _ = r.RestoreAtMost(payload, maxParts)
	return r.Forms()
}

// WithForm returns a DUMP payload with the same value that uses no other form than the given one.
// It returns a corrupt payload unchanged, for its recipient to reject.
func WithForm(payload []byte, form Form) []byte {
	if FormsOf(payload, 0)&^form == 0 {
		return payload
	}
	v, err := Restore(payload)
	if err != nil {
		return payload
	}
	if v.Stream != nil {
		// Keep the type code, because an older one would drop the consumers' active times.
		v.Stream.fixedCode = max(payload[0], codeStream2)
	}
	return dump(v, form)
}

// backBytes returns the size of the trailing length of a listpack entry with the given size.
func (f Form) backBytes(size int) int {
	if f == LongForm && size >= minFormBytes {
		size++
	}
	return (bits.Len(uint(size)) + 6) / 7
}

// appendBack appends the trailing length of an entry, which is meant to be read backward. Each byte
// holds 7 bits, the lowest bits come last, and the high bit is set in every byte except the first.
func (f Form) appendBack(dst []byte, size int) []byte {
	var more byte
	for i := f.backBytes(size) - 1; i >= 0; i-- {
		dst = append(dst, byte(size>>(7*i))&0x7f|more)
		more = 0x80
	}
	return dst
}

// back checks the trailing length at the start of b against the size of its entry, and returns the
// number of bytes that the trailing length occupies.
func (d *decoder) back(b []byte, size int) int {
	form := LongForm
	if !d.lenient && ShortForm.backBytes(size) != LongForm.backBytes(size) {
		if len(b) > 0 && b[0] != 0 {
			form = ShortForm
		}
		d.forms |= form
	}
	var buf [5]byte
	want := form.appendBack(buf[:0], size)
	d.verify(bytes.HasPrefix(b, want))
	return len(want)
}
