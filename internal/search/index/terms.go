package index

import (
	"slices"

	"github.com/tidwall/btree"
)

// A dictionary maps the text of terms to their IDs. An index has one dictionary for the words of
// all TEXT fields, and one for the tags of each TAG field. Term IDs are indexes into Index.terms,
// so they are unique across dictionaries.
type dictionary struct {
	name   string // prefix for its terms' names in Statistics
	ids    map[string]uint32
	sorted btree.Map[string, uint32] // same contents as ids, ordered for pattern matching
}

func newDictionary(name string) *dictionary { return &dictionary{name: name, ids: map[string]uint32{}} }

// find returns a slice that contains the ID of the term with the given text, or nil if there is no
// such term.
func (d *dictionary) find(text string) []uint32 {
	if id, found := d.ids[text]; found {
		return []uint32{id}
	}
	return nil
}

// A term is a word or a tag, together with its posting lists (the sets of documents that contain
// it). It exists only while at least one document contains it.
type term struct {
	postings
	count      int // scratch space for countTerms; otherwise 0
	text       string
	dictionary *dictionary
}

// without removes an ID from list in place, and returns the shortened slice.
func without(list []uint32, target uint32) []uint32 {
	return slices.DeleteFunc(list, func(id uint32) bool { return id == target })
}

// intern returns the ID of the term with the given text, creating the term if necessary.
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

// share converts text to a string, reusing the string of the matching term in d if there is one.
// GROUPBY is faster when the rows of a group share the same string. The dictionary may be nil.
func (x *Index) share(d *dictionary, text []byte) string {
	if d != nil {
		if id, found := d.ids[string(text)]; found {
			return x.terms.items[id].text
		}
	}
	return string(text)
}

// removeTerm deletes a term that no longer occurs in any document.
func (x *Index) removeTerm(id uint32) {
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

// stemOf returns the stem under which t is listed in Index.stems, such as "run" for "running". It
// returns false for a tag, for a word that is its own stem and, as in Redis, for a word shorter
// than four bytes.
func (x *Index) stemOf(t *term) (stem string, ok bool) {
	if t.dictionary != x.words || len(t.text) < 4 {
		return "", false
	}
	stem = x.stemmer.Stem(t.text)
	return stem, stem != t.text
}

// A slab stores items in a slice and identifies them by index. It reuses the indexes of released
// items.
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
