package index

import (
	"math"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Matches is the result of Index.Match. It holds the IDs of the matching documents, and gives
// access to the values that the index stores for them, so that results can be sorted without
// loading the documents. It is valid only until the index is modified.
type Matches struct {
	search
	set  *roaring.Bitmap
	docs []uint32 // set as a slice, cached by Docs
}

// Len returns the number of matches.
func (m *Matches) Len() int { return size(m.set) }

// Docs returns the IDs of the matching documents in ascending order. The caller must not modify the
// slice.
func (m *Matches) Docs() []uint32 {
	if m.docs == nil {
		m.docs = m.set.ToArray()
	}
	return m.docs
}

// Key returns the key of a document.
func (m *Matches) Key(doc uint32) string { return m.x.docs.items[doc].key }

// Distance returns doc's distance from the query vector of a KNN or VECTOR_RANGE clause. The clause
// is identified by name, the name that the query gives to its distance (for example with AS). It
// returns false if that clause did not match doc.
func (m *Matches) Distance(name string, doc uint32) (float64, bool) {
	distance, found := m.distances[name][doc]
	return distance, found
}

// Number returns doc's first value for a NUMERIC field, or false if there is none. Values are not
// stored for a field that is NOINDEX and not SORTABLE.
func (m *Matches) Number(f *schema.Field, doc uint32) (float64, bool) {
	v := m.x.columns[f.Number].numbers.firstOf(doc)
	return v, !math.IsNaN(v)
}

// Text returns doc's sort value for a SORTABLE field of type TEXT or TAG. It returns false for any
// other field, and if the value is absent or empty.
func (m *Matches) Text(f *schema.Field, doc uint32) (string, bool) {
	value := m.x.columns[f.Number].sortValues.get(doc)
	return value, value != ""
}

// Ordered is an optimization for sorting by a NUMERIC field with a limit. It returns a subset of
// the matches that includes the first n in sort order and any that tie with them. If walking the
// field's B-tree would not be cheaper than examining every match, it returns Docs instead.
func (m *Matches) Ordered(f *schema.Field, descending bool, n int) []uint32 {
	c := m.x.columns[f.Number].numbers
	walk := c.sorted.Scan
	if descending {
		walk = c.sorted.Reverse
	}
	var docs []uint32
	var last float64
	complete := false
	stepsLeft := m.Len() / 2
	walk(func(entry number) bool {
		// Stop at the first new value after n matches, so that ties are included. A document with
		// several values is sorted by its first value only.
		complete = len(docs) >= n && entry.value != last
		if !complete && m.set.Contains(entry.doc) && entry.value == c.firstOf(entry.doc) {
			docs = append(docs, entry.doc)
			last = entry.value
		}
		stepsLeft--
		return !complete && stepsLeft > 0
	})
	if complete {
		return docs
	}
	return m.Docs()
}
