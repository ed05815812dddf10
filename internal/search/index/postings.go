package index

import (
	"slices"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// A listID names one of the posting lists of a term. For each field, level 0 has the documents with
// the term in that field. Level n has those whose number of repetitions has the bit n-1 set.
//
//	| field: 24 bits | level: 8 bits |
type listID uint32

func newListID(field, level int) listID { return listID(field<<8 | level) }

func (l listID) field() int { return int(l >> 8) }
func (l listID) level() int { return int(l & 0xff) }

// occurrences returns how many occurrences of the term an entry of the list stands for.
func (l listID) occurrences() int { return 1 << max(0, l.level()-1) }

// A posting is an entry of a short list. Postings sort by list, and then by document.
type posting uint64

func newPosting(list listID, doc uint32) posting { return posting(list)<<32 | posting(doc) }

func (p posting) list() listID { return listID(p >> 32) }
func (p posting) doc() uint32  { return uint32(p) }

// postings has all posting lists of a term. Most lists are short, and even an empty bitmap is
// large. So they share one slice, until a list has more than maxShort documents.
type postings struct {
	short []posting  // sorted
	long  []longList // sorted by id; none is empty
}

type longList struct {
	id   listID
	docs roaring.Bitmap // not a pointer, which would cost each write a cache miss
}

const maxShort = 32

func (p *postings) isEmpty() bool { return len(p.short) == 0 && len(p.long) == 0 }

func (p *postings) findLong(list listID) (at int, found bool) {
	at = sort.Search(len(p.long), func(i int) bool { return p.long[i].id >= list })
	return at, at < len(p.long) && p.long[at].id == list
}

func (p *postings) findShort(list listID, doc uint32) int {
	at, _ := slices.BinarySearch(p.short, newPosting(list, doc))
	return at
}

// add adds a document to a list that lacks it.
func (p *postings) add(list listID, doc uint32) {
	at, isLong := p.findLong(list)
	if isLong {
		p.long[at].docs.Add(doc)
		return
	}
	// A new document usually has the highest number, so it belongs near the end.
	p.short = append(p.short, newPosting(list, doc))
	for i := len(p.short) - 1; i > 0 && p.short[i-1] > p.short[i]; i-- {
		p.short[i-1], p.short[i] = p.short[i], p.short[i-1]
	}
	if len(p.short) <= maxShort {
		return
	}
	start := p.findShort(list, 0)
	end := start + maxShort + 1
	if end > len(p.short) || p.short[end-1].list() != list {
		return
	}
	p.long = slices.Insert(p.long, at, longList{id: list})
	for _, entry := range p.short[start:end] {
		p.long[at].docs.Add(entry.doc())
	}
	p.short = slices.Concat(p.short[:start], p.short[end:]) // a copy frees the unused room
}

// remove removes a document from a list that has it.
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

// A fieldSet has a bit for each field of a schema. nil stands for all fields.
type fieldSet [schema.MaxFields / 64]uint64

func newFieldSet(fields []*schema.Field) *fieldSet {
	var set fieldSet
	for _, f := range fields {
		set[f.Number/64] |= 1 << (f.Number % 64)
	}
	return &set
}

func (s *fieldSet) has(field int) bool { return s == nil || s[field/64]&(1<<(field%64)) != 0 }

// union returns the documents that have any of the terms in any of the fields. The caller must not
// change the result.
func (s *search) union(terms []uint32, fields *fieldSet) *roaring.Bitmap {
	isWanted := func(list listID) bool { return list.level() == 0 && fields.has(list.field()) }
	short := make([]uint32, 0, 2*maxShort)
	var long []*roaring.Bitmap
	for _, id := range terms {
		t := &s.x.terms.items[id]
		if !s.Work((len(t.short) + len(t.long)) / stepsPerWork) {
			break
		}
		for _, entry := range t.short {
			if isWanted(entry.list()) {
				short = append(short, entry.doc())
			}
		}
		for i := range t.long {
			list := &t.long[i]
			if isWanted(list.id) && s.Work(size(&list.docs)/stepsPerWork) {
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

// bitmapOf sorts docs first, because a bitmap appends much faster than it inserts.
func bitmapOf(docs []uint32) *roaring.Bitmap {
	slices.Sort(docs)
	return roaring.BitmapOf(docs...)
}
