package index

import (
	"slices"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file implements posting lists. A posting list is the set of documents that contain a term (a
// word or a tag). Each term has several lists, which together record the fields that it occurs in
// and how often.

// A listID identifies one of a term's posting lists by field and level. The level 0 list contains
// the documents in which the term occurs in that field. The higher levels encode the number of
// additional occurrences in binary: a document is in the level n list if bit n-1 of that number is
// set. For example, a document with 6 occurrences has 5 additional ones, so it is in the lists of
// levels 0, 1 and 3.
//
//	| field: 24 bits | level: 8 bits |
type listID uint32

func newListID(field, level int) listID { return listID(field<<8 | level) }

func (l listID) field() int { return int(l >> 8) }
func (l listID) level() int { return int(l & 0xff) }

// occurrences returns the number of occurrences that an entry in the list represents.
// Levels 0, 1, 2 and 3 represent 1, 1, 2 and 4 occurrences.
func (l listID) occurrences() int { return 1 << max(0, l.level()-1) }

// A posting is an entry in a short list. Postings sort by list and then by document.
type posting uint64

func newPosting(list listID, doc uint32) posting { return posting(list)<<32 | posting(doc) }

func (p posting) list() listID { return listID(p >> 32) }
func (p posting) doc() uint32  { return uint32(p) }

// postings holds all the posting lists of one term. Most lists are short, and even an empty bitmap
// uses a lot of memory, so short lists share a single slice. A list is moved to its own bitmap once
// it contains more than maxShort documents.
type postings struct {
	short []posting  // sorted
	long  []longList // sorted by id; no list is empty
}

type longList struct {
	id   listID
	docs roaring.Bitmap // stored inline to save a cache miss on every write
}

// maxShort is the maximum number of documents in a list that is stored in postings.short.
const maxShort = 32

func (p *postings) isEmpty() bool { return len(p.short) == 0 && len(p.long) == 0 }

// findLong returns the index of list in p.long, or the index at which to insert it.
func (p *postings) findLong(list listID) (at int, found bool) {
	at = sort.Search(len(p.long), func(i int) bool { return p.long[i].id >= list })
	return at, at < len(p.long) && p.long[at].id == list
}

// findShort returns the index of the given posting in p.short, or the index at which to insert it.
func (p *postings) findShort(list listID, doc uint32) int {
	at, _ := slices.BinarySearch(p.short, newPosting(list, doc))
	return at
}

// add adds doc to a list, which must not already contain it.
func (p *postings) add(list listID, doc uint32) {
	at, isLong := p.findLong(list)
	if isLong {
		p.long[at].docs.Add(doc)
		return
	}
	// A new document usually has the highest ID, so an insertion sort from the end is fast.
	p.short = append(p.short, newPosting(list, doc))
	for i := len(p.short) - 1; i > 0 && p.short[i-1] > p.short[i]; i-- {
		p.short[i-1], p.short[i] = p.short[i], p.short[i-1]
	}
	if len(p.short) <= maxShort {
		return
	}
	// If this list has outgrown maxShort, move it to its own bitmap.
	start := p.findShort(list, 0)
	// A list's entries are adjacent, so it is too long if the entry maxShort places after its first
	// still belongs to it.
	end := start + maxShort + 1
	if end > len(p.short) || p.short[end-1].list() != list {
		return
	}
	p.long = slices.Insert(p.long, at, longList{id: list})
	for _, entry := range p.short[start:end] {
		p.long[at].docs.Add(entry.doc())
	}
	p.short = slices.Concat(p.short[:start], p.short[end:]) // copy to release the spare capacity
}

// remove removes doc from a list, which must contain it.
func (p *postings) remove(list listID, doc uint32) {
	at, isLong := p.findLong(list)
	if !isLong {
		at = p.findShort(list, doc)
		p.short = slices.Delete(p.short, at, at+1)
		return
	}
	p.long[at].docs.Remove(doc)
	if p.long[at].docs.IsEmpty() {
		p.long = slices.Delete(p.long, at, at+1)
	}
}

// A fieldSet is a bit set of a schema's fields. A nil *fieldSet contains every field.
type fieldSet [schema.MaxFields / 64]uint64

func newFieldSet(fields []*schema.Field) *fieldSet {
	var set fieldSet
	for _, f := range fields {
		set[f.Number/64] |= 1 << (f.Number % 64)
	}
	return &set
}

func (s *fieldSet) has(field int) bool { return s == nil || s[field/64]&(1<<(field%64)) != 0 }

// union returns the documents that contain any of the terms in any of the fields. The caller must
// not modify the result.
func (s *search) union(terms []uint32, fields *fieldSet) *roaring.Bitmap {
	// Level 0 lists every document that contains the term. The higher levels only add counts.
	isSelected := func(list listID) bool { return list.level() == 0 && fields.has(list.field()) }
	short := make([]uint32, 0, 2*maxShort)
	var long []*roaring.Bitmap
	for _, id := range terms {
		t := &s.x.terms.items[id]
		if !s.Work((len(t.short) + len(t.long)) / stepsPerWork) {
			break
		}
		for _, entry := range t.short {
			if isSelected(entry.list()) {
				short = append(short, entry.doc())
			}
		}
		for i := range t.long {
			list := &t.long[i]
			if isSelected(list.id) && s.Work(size(&list.docs)/stepsPerWork) {
				long = append(long, &list.docs)
			}
		}
	}
	if len(short) > 0 {
		long = append(long, bitmapOf(short))
	}
	if len(long) == 1 {
		return long[0]
	}
	return roaring.FastOr(long...)
}

// bitmapOf returns a bitmap of docs. It first sorts docs in place, because appending to a bitmap is
// much faster than inserting.
func bitmapOf(docs []uint32) *roaring.Bitmap {
	slices.Sort(docs)
	return roaring.BitmapOf(docs...)
}
