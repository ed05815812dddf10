package index

import (
	"slices"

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

// A term is a word or a tag.
type term struct {
	postings
	count      int // 0, except during countTerms
	text       string
	dictionary *dictionary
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
