package search

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// addedText tracks whether any document contains one of the TEXT fields that were added by
// FT.ALTER.
//
// After FT.ALTER, a new index is built while the old one continues to serve searches. A query term
// that does not name a field matches all TEXT fields, so the old index can return complete results
// for it only if no document has the new ones. Checking for the fields is much faster than indexing
// them.
type addedText struct {
	schema     *schema.Schema // the new schema, or nil if no search has needed it
	fields     []schema.Field
	cursor     int // cursor for index.Index.Scan
	isScanning bool
	isFound    bool
}

// check sets isFound if d contains any of the added fields.
func (a *addedText) check(d index.Document) {
	for i := range a.fields {
		d.Values(a.fields[i].Path, func(index.Value) { a.isFound = true })
	}
}

// isAbsent reports whether it is known that no document contains the TEXT fields added by s.
func (a *addedText) isAbsent(s *schema.Schema) bool {
	return a.schema == s && !a.isScanning && !a.isFound
}

// needsAddedTextScan reports whether a scan is in progress, or must start because the schema has
// been altered.
func (x *localIndex) needsAddedTextScan() bool {
	return x.added.isScanning || x.added.schema != x.altered.Load()
}

// scanAddedText checks the next few indexed documents for the added fields, starting a new scan if
// the schema has been altered. Documents that change during this scan are checked by refresh.
func (x *localIndex) scanAddedText() {
	if s := x.altered.Load(); s != x.added.schema {
		// FT.ALTER only appends, so the added fields follow those of the old schema.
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
