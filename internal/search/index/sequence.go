package index

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// A document's sequence lists the IDs of its terms (words and tags) in order. The index uses it to
// verify phrase matches, and to find the postings to remove when the document changes. A posting is
// a document's entry in a posting list, the set of documents that contain a term in a field.
//
// The terms of each value are preceded by a field marker, which is marker plus the field's number.
// All term IDs are less than marker, and fields appear in ascending order. For example, if "red" is
// term 3 and "fox" is term 5, a document with "red fox" in field 0 and "fox" in field 1 has this
// sequence:
//
//	marker+0, 3, 5, marker+1, 5
const marker = 1<<32 - schema.MaxFields

// appendEncoded appends sequence to dst as varints. Subtracting marker wraps around, which maps the
// markers to the smallest numbers and the terms to the numbers after them. Common words tend to be
// seen early and receive small IDs, so most words are encoded in two bytes.
func appendEncoded(dst []byte, sequence []uint32) []byte {
	for _, id := range sequence {
		dst = binary.AppendUvarint(dst, uint64(id-marker))
	}
	return dst
}

// appendDecoded is the inverse of appendEncoded.
func appendDecoded(dst []uint32, encoded []byte) []uint32 {
	for len(encoded) > 0 {
		n, length := binary.Uvarint(encoded)
		dst = append(dst, uint32(n)+marker)
		encoded = encoded[length:]
	}
	return dst
}

// cutField splits a sequence after the values of the given field.
func cutField(sequence []uint32, field int) (values, rest []uint32) {
	for i, id := range sequence {
		// Only the marker of a later field can be this large.
		if id > marker+uint32(field) {
			return sequence[:i], sequence[i:]
		}
	}
	return sequence, nil
}

// replaceSequence replaces a document's sequence and updates the posting lists of the fields that
// changed. It removes terms that no longer occur in any document.
func (x *Index) replaceSequence(doc uint32, sequence []uint32) {
	d := &x.docs.items[doc]
	encoded := appendEncoded(make([]byte, 0, 1024), sequence)
	if bytes.Equal(d.sequence, encoded) {
		return
	}
	old := appendDecoded(make([]uint32, 0, 512), d.sequence)
	x.bytes += len(encoded) - len(d.sequence)
	d.sequence = make([]byte, len(encoded))
	copy(d.sequence, encoded)

	oldRest := old
	newRest := sequence
	for field := range x.columns {
		var before, after []uint32
		before, oldRest = cutField(oldRest, field)
		after, newRest = cutField(newRest, field)
		if !slices.Equal(before, after) {
			x.postings -= x.changePostings(doc, field, before, (*postings).remove)
			x.postings += x.changePostings(doc, field, after, (*postings).add)
		}
	}
	// Update the count of distinct terms per document. Unused terms are removed last, because a
	// term may only have moved to another field.
	x.countTerms(sequence, func(uint32, int) { x.records++ })
	x.countTerms(old, func(id uint32, _ int) {
		x.records--
		if x.terms.items[id].isEmpty() {
			x.removeTerm(id)
		}
	})
}

// changePostings calls change for every posting list that doc belongs to, given that the field
// contains values. It returns the number of calls.
func (x *Index) changePostings(
	doc uint32, field int, values []uint32, change func(*postings, listID, uint32),
) (calls int) {
	x.countTerms(values, func(id uint32, count int) {
		// A term has several lists per field, called levels, which together record its count. Level
		// 0 records the first occurrence, and the higher levels hold count-1 in binary. Bit n of
		// levels is set if doc belongs to the level n list. For example, a count of 6 yields
		// 0b1011, or levels 0, 1 and 3.
		levels := (count-1)<<1 | 1
		for level := 0; levels>>level != 0; level++ {
			if levels>>level&1 != 0 {
				change(&x.terms.items[id].postings, newListID(field, level), doc)
				calls++
			}
		}
	})
	return calls
}

// countTerms calls visit once for each distinct term in sequence, with its number of occurrences.
func (x *Index) countTerms(sequence []uint32, visit func(id uint32, count int)) {
	terms := x.terms.items
	for _, id := range sequence {
		if id < marker {
			terms[id].count++
		}
	}
	for _, id := range sequence {
		if id < marker && terms[id].count > 0 {
			visit(id, terms[id].count)
			terms[id].count = 0
		}
	}
}
