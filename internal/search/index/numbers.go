package index

import (
	"math"
	"slices"

	"github.com/tidwall/btree"
)

// numbers stores the values of a NUMERIC field or the geohashes of a GEO field. It stores each
// value twice: by document ID, for lookups, and in a B-tree ordered by value, for range scans. Only
// a JSON document can have several values for one field, so the first value is kept apart from
// the rest.
type numbers struct {
	// first holds the inverted bits of each document's first value. Zero stands for a NaN, which is
	// never indexed.
	first  byDocument[uint64]
	extra  map[uint32][]float64 // remaining values of a JSON array
	sorted *btree.BTreeG[number]
}

// number is a B-tree entry. Entries are ordered by value and then by document ID.
type number struct {
	value float64
	doc   uint32
}

func newNumbers() *numbers {
	less := func(a, b number) bool { return a.value < b.value || (a.value == b.value && a.doc < b.doc) }
	return &numbers{
		extra:  map[uint32][]float64{},
		sorted: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}),
	}
}

// firstOf returns a document's first value, or NaN if it has none.
func (c *numbers) firstOf(doc uint32) float64 { return math.Float64frombits(^c.first.get(doc)) }

// set replaces a document's values, and returns the new number of values minus the old number. An
// empty slice removes the document.
func (c *numbers) set(doc uint32, values []float64) int {
	old := make([]float64, 0, 1)
	if first := c.firstOf(doc); !math.IsNaN(first) {
		old = append(append(old, first), c.extra[doc]...)
	}
	if slices.Equal(old, values) {
		return 0
	}
	for _, v := range old {
		c.sorted.Delete(number{v, doc})
	}
	for _, v := range values {
		c.sorted.Set(number{v, doc})
	}
	delete(c.extra, doc)
	if len(values) > 0 {
		c.first.set(doc, ^math.Float64bits(values[0]))
	} else {
		c.first.set(doc, 0)
	}
	if len(values) > 1 {
		c.extra[doc] = slices.Clone(values[1:])
	}
	return len(values) - len(old)
}

// has reports whether accepts returns true for any of the document's values.
func (c *numbers) has(doc uint32, accepts func(float64) bool) bool {
	first := c.firstOf(doc)
	if math.IsNaN(first) {
		return false
	}
	return accepts(first) || slices.ContainsFunc(c.extra[doc], accepts)
}
