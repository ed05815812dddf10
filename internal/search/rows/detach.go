package rows

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file lets a long search detach from its index. A search normally reads keys and sort values
// directly from the index, which must not be modified in the meantime. Between rows, the search
// therefore calls Scope.Yield, and the caller may respond by having it copy everything that it
// still needs. The search then continues from the copy, and writers can proceed.

// detached holds the keys and values that a search has copied out of its index, so that the search
// can continue while the index is modified. The slices are parallel to execution.docs. The strings
// share their bytes with the index, which is safe because the index never modifies them.
type detached struct {
	keys    []string
	numbers map[*schema.Field][]float64 // NaN if the value is absent
	texts   map[*schema.Field][]string
}

// newYield returns a function that calls Scope.Yield to offer to detach the search from its index.
// parts holds one execution, or two for FT.HYBRID. They are all detached together, and from then on
// the returned function does nothing.
func newYield(scope *index.Scope, parts []*execution) func() {
	const stringHeaderBytes = 16
	bytes := 0
	for _, e := range parts {
		bytes += stringHeaderBytes * len(e.docs) * (1 + len(e.indexed))
	}
	detach := func() {
		for _, e := range parts {
			e.copyFromIndex()
		}
	}
	return func() {
		if scope.Yield != nil && parts[0].detached == nil {
			scope.Yield(bytes, detach)
		}
	}
}

// copyFromIndex copies the key and the indexed values of every match into e.detached.
func (e *execution) copyFromIndex() {
	d := &detached{numbers: map[*schema.Field][]float64{}, texts: map[*schema.Field][]string{}}
	d.keys = make([]string, len(e.docs))
	for i, doc := range e.docs {
		d.keys[i] = e.matches.Key(doc)
	}
	for _, f := range e.indexed {
		if f.Kind == schema.Numeric {
			d.numbers[f] = copyColumn(f, e.docs, e.matches.Number)
		} else {
			d.texts[f] = copyColumn(f, e.docs, e.matches.Text)
		}
	}
	e.detached = d
}

func copyColumn[T any](f *schema.Field, docs []uint32, read func(*schema.Field, uint32) (T, bool)) []T {
	values := make([]T, len(docs))
	for i, doc := range docs {
		values[i], _ = read(f, doc)
	}
	return values
}

// indexedNumber returns the indexed value of the NUMERIC field f for the current row. It is like
// index.Matches.Number, but also works after the search has detached.
func (e *execution) indexedNumber(f *schema.Field) (float64, bool) {
	if e.detached == nil {
		return e.matches.Number(f, e.doc())
	}
	n := e.detached.numbers[f][e.row.match]
	return n, !math.IsNaN(n)
}

// indexedText returns the indexed text of the field f for the current row. It is like
// index.Matches.Text, but also works after the search has detached.
func (e *execution) indexedText(f *schema.Field) (string, bool) {
	if e.detached == nil {
		return e.matches.Text(f, e.doc())
	}
	text := e.detached.texts[f][e.row.match]
	return text, text != ""
}

// FieldsNeeded returns the number of leading schema fields that an index must contain in order to
// run the request. An index can have fewer fields than the schema after FT.ALTER has appended some.
//
// If noTextMissing is true, the caller guarantees that no document has a value in any TEXT field
// that the index is missing. A word that is searched for in several fields then requires only the
// first of them.
func (r *Request) FieldsNeeded(noTextMissing bool) (count int) {
	switch r.command {
	case Hybrid:
		sides := r.sides()
		return max(sides[0].FieldsNeeded(noTextMissing), sides[1].FieldsNeeded(noTextMissing))
	case TagValues:
		return r.tags.Number + 1
	}
	need := func(fields ...*schema.Field) {
		for _, f := range fields {
			count = max(count, f.Number+1)
		}
	}
	var visit func(*query.Node)
	visit = func(n *query.Node) {
		// Only a word query can refer to several fields.
		if noTextMissing && len(n.Fields) > 1 {
			need(n.Fields[0])
		} else {
			need(n.Fields...)
		}
		for _, child := range n.Children {
			visit(child)
		}
	}
	visit(r.Query.Root)
	if r.Query.KNN != nil {
		need(r.Query.KNN.Field)
	}
	need(r.indexed...)
	return count
}
