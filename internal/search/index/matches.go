package index

import (
	"math"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Matches is the result of a query. It is valid until the index changes.
type Matches struct {
	search
	set  *roaring.Bitmap
	docs []uint32 // set as a slice, once Docs has been called
}

// Len returns the number of matches.
func (m *Matches) Len() int { return size(m.set) }

// Docs returns the numbers of the documents in ascending order. The caller must not change them.
func (m *Matches) Docs() []uint32 {
	if m.docs == nil {
		m.docs = m.set.ToArray()
	}
	return m.docs
}

// Key returns the key of a document.
func (m *Matches) Key(doc uint32) string { return m.x.docs.items[doc].key }

// Distance returns the distance that a vector clause yields under a name, if it matched doc.
func (m *Matches) Distance(name string, doc uint32) (float64, bool) {
	distance, found := m.distances[name][doc]
	return distance, found
}

// Number returns the first value of a NUMERIC field. A field that is NOINDEX and not SORTABLE has none.
func (m *Matches) Number(f *schema.Field, doc uint32) (float64, bool) {
	v := m.x.columns[f.Number].numbers.first[doc]
	return v, !math.IsNaN(v)
}

// Text returns the value by which a SORTABLE field of the type TEXT or TAG sorts. It returns false
// for other fields, and if the value is absent or empty.
func (m *Matches) Text(f *schema.Field, doc uint32) (string, bool) {
	values := m.x.columns[f.Number].sortValues
	if values == nil {
		return "", false
	}
	return values[doc], values[doc] != ""
}

// Ordered returns matches among which are the first n by a NUMERIC field, and all that tie with
// them. If it cannot find those in fewer steps than there are matches, it returns Docs.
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
		complete = len(docs) >= n && entry.value != last
		if !complete && m.set.Contains(entry.doc) && entry.value == c.first[entry.doc] {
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
