package index

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tidwall/btree"
)

// A dictionary finds terms by their text.
type dictionary struct {
	name   string // the start of its terms' names in Statistics
	ids    map[string]uint32
	sorted btree.Map[string, uint32] // the same, for patterns
}

func newDictionary(name string) *dictionary { return &dictionary{name: name, ids: map[string]uint32{}} }

// find returns the term with a text, or none.
func (d *dictionary) find(text string) []uint32 {
	if id, found := d.ids[text]; found {
		return []uint32{id}
	}
	return nil
}

// A term has its documents in few, or in many once it has had more than maxFew. Most terms are
// rare, and even an empty bitmap is large.
type term struct {
	text       string
	dictionary *dictionary
	few        []uint32
	many       *roaring.Bitmap
	visited    uint64 // the last update that has dealt with the term
}

const maxFew = 32

// add adds a document, and reports whether it is new.
func (t *term) add(doc uint32) bool {
	if t.many == nil && len(t.few) == maxFew {
		t.many = roaring.BitmapOf(t.few...)
		t.few = nil
	}
	if t.many != nil {
		return t.many.CheckedAdd(doc)
	}
	if slices.Contains(t.few, doc) {
		return false
	}
	t.few = append(t.few, doc)
	return true
}

// remove removes a document, and reports whether it was the last one.
func (t *term) remove(doc uint32) bool {
	if t.many != nil {
		t.many.Remove(doc)
		return t.many.IsEmpty()
	}
	t.few = without(t.few, doc)
	return len(t.few) == 0
}

func without(list []uint32, unwanted uint32) []uint32 {
	return slices.DeleteFunc(list, func(id uint32) bool { return id == unwanted })
}

// intern returns the number of a term, and creates the term if it is new.
func (x *Index) intern(d *dictionary, text []byte) uint32 {
	if id, found := d.ids[string(text)]; found {
		return id
	}
	id := x.terms.allocate()
	t := &x.terms.items[id]
	t.text = string(text)
	t.dictionary = d
	d.ids[t.text] = id
	d.sorted.Set(t.text, id)
	x.bytes += termBytes + len(text)
	if stem, ok := x.stemOf(t); ok {
		x.stems[stem] = append(x.stems[stem], id)
		x.bytes += stemBytes
	}
	return id
}

// share returns text as a string, if possible that of a term in d, which may be nil. A GROUPBY is
// faster when the rows of a group share their string.
func (x *Index) share(d *dictionary, text []byte) string {
	if d != nil {
		if id, found := d.ids[string(text)]; found {
			return x.terms.items[id].text
		}
	}
	return string(text)
}

// forget removes a term that has no documents.
func (x *Index) forget(id uint32) {
	t := &x.terms.items[id]
	if stem, ok := x.stemOf(t); ok {
		x.stems[stem] = without(x.stems[stem], id)
		if len(x.stems[stem]) == 0 {
			delete(x.stems, stem)
		}
		x.bytes -= stemBytes
	}
	delete(t.dictionary.ids, t.text)
	t.dictionary.sorted.Delete(t.text)
	x.bytes -= termBytes + len(t.text)
	x.terms.release(id)
}

// stemOf returns the stem under which a term is listed. As in Redis, short words have none.
func (x *Index) stemOf(t *term) (stem string, ok bool) {
	if t.dictionary != x.words || len(t.text) < 4 {
		return "", false
	}
	stem = x.stemmer.Stem(t.text)
	return stem, stem != t.text
}

// replaceSequence gives a document a new sequence of terms, and updates the posting lists.
func (x *Index) replaceSequence(doc uint32, sequence []uint32) {
	d := &x.docs.items[doc]
	if slices.Equal(d.sequence, sequence) {
		return
	}
	x.updates++
	for _, id := range sequence {
		if x.visit(id) && x.terms.items[id].add(doc) {
			x.postings++
		}
	}
	for _, id := range d.sequence {
		if !x.visit(id) {
			continue
		}
		x.postings--
		if x.terms.items[id].remove(doc) {
			x.forget(id)
		}
	}
	x.bytes += 4 * (len(sequence) - len(d.sequence))
	d.sequence = slices.Clone(sequence)
}

// visit reports whether id is an existing term that the current update sees for the first time.
func (x *Index) visit(id uint32) bool {
	if id >= marker {
		return false
	}
	t := &x.terms.items[id]
	isFirst := t.visited != x.updates && t.dictionary != nil
	t.visited = x.updates
	return isFirst
}

// union returns the documents that have any of the terms. The caller must not change the result.
func (s *search) union(terms []uint32) *roaring.Bitmap {
	var few []uint32
	var many []*roaring.Bitmap
	for _, id := range terms {
		t := &s.x.terms.items[id]
		few = append(few, t.few...)
		if t.many != nil && s.Work(size(t.many)/stepsPerWork) {
			many = append(many, t.many)
		}
	}
	if len(few) > 0 {
		many = append(many, bitmapOf(few))
	}
	if len(many) == 1 {
		return many[0]
	}
	return roaring.FastOr(many...)
}

// bitmapOf sorts docs first, because a bitmap appends much faster than it inserts.
func bitmapOf(docs []uint32) *roaring.Bitmap {
	slices.Sort(docs)
	return roaring.BitmapOf(docs...)
}

// A slab numbers its items, and reuses the numbers of released ones.
type slab[T any] struct {
	items []T
	free  []uint32
}

func (s *slab[T]) allocate() uint32 {
	if last := len(s.free) - 1; last >= 0 {
		id := s.free[last]
		s.free = s.free[:last]
		return id
	}
	var zero T
	s.items = append(s.items, zero)
	return uint32(len(s.items) - 1)
}

func (s *slab[T]) release(id uint32) {
	clear(s.items[id : id+1])
	s.free = append(s.free, id)
}
