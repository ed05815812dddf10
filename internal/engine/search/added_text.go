package search

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// addedText finds out whether any document has a TEXT field that FT.ALTER has added. As long as none has, the old
// index also gives complete answers for words without a field name. Looking is much faster than indexing.
type addedText struct {
	schema     *schema.Schema // the new one; nil: no search has asked
	fields     []schema.Field
	cursor     int // of index.Index.Scan
	isScanning bool
	isFound    bool
}

func (a *addedText) check(d index.Document) {
	for i := range a.fields {
		d.Values(a.fields[i].Path, func(index.Value) { a.isFound = true })
	}
}

// isAbsent reports whether the documents are known to lack the TEXT fields that a schema has added.
func (a *addedText) isAbsent(s *schema.Schema) bool {
	return a.schema == s && !a.isScanning && !a.isFound
}

func (x *localIndex) seeksAddedText() bool {
	return x.added.isScanning || x.added.schema != x.altered.Load()
}

// seekAddedText checks some of the indexed documents. refresh checks those that change.
func (x *localIndex) seekAddedText() {
	if s := x.altered.Load(); s != x.added.schema {
		fields := slices.Clone(s.Fields[len(x.schema.Fields):])
		fields = slices.DeleteFunc(fields, func(f schema.Field) bool { return f.Kind != schema.Text })
		x.added = addedText{schema: s, fields: fields}
	}
	keys, next := x.index.Scan(x.added.cursor, 8*keysPerStep)
	for _, key := range keys {
		stored := x.storedKey(key)
		r, _ := x.ownerOf(stored)
		if !x.readDocument(r, stored, r.now, x.added.check).found {
			x.backlog = append(x.backlog, string(stored)) // a split may have moved it
		}
	}
	x.added.cursor = next
	x.added.isScanning = next != 0 && !x.added.isFound
}
