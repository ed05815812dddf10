package json

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file converts JSON documents to and from Redis's serialization format, for DUMP and RESTORE.
// VegaDB stores a document as a collection of records: a root record, plus separate records for
// large strings, arrays and objects. Within a record, a value is encoded as a type tag, a length
// and a body.

// Redis serializes a document as a module value, whose items depend on the format version:
//
//	2   the JSON text, then a number, then two names of a search index if that number is nonzero
//	3   the JSON text; this is the version that dump writes (see rdb.JSON)
//	4   the document encoded as CBOR (see cbor.go)
const (
	versionWithIndex = 2
	versionCBOR      = 4
)

var errBadValue = errors.New("the JSON document is damaged")

// dump converts a stored document to Redis's format, for DUMP and for exported snapshot files.
func dump(e *store.Entry) rdb.Value {
	d := newDocument()
	d.load(collection.View(e))
	p := printer{doc: d, text: make([]byte, 0, d.size)}
	p.value(d.root)
	return rdb.JSON(p.text)
}

// decode converts a document from Redis's serialization format into records. It adds the parsed
// value to an empty document, which splits it into records (adopt), and returns the buffered writes
// instead of storing them.
func decode(v *rdb.Value) ([]rdb.Element, error) {
	root, err := parseModule(v.Module)
	if err != nil {
		return nil, err
	}
	d := newDocument()
	d.writeRoot(d.adopt(root))
	records := make([]rdb.Element, len(d.writes))
	for i, w := range d.writes {
		records[i] = rdb.Element{Key: w.key, Value: w.record}
	}
	return records, nil
}

// parseModule parses the document in a Redis module value.
func parseModule(m *rdb.ModuleValue) (value, error) {
	text, err := moduleText(m)
	if err != nil {
		return nil, err
	}
	p := parser{budget: unlimited()}
	root := p.parse(text)
	if root == nil {
		return nil, fmt.Errorf("%w: %s", errBadValue, p.err.Text)
	}
	return root, nil
}

// moduleText returns the JSON text in a Redis module value of any supported version.
func moduleText(m *rdb.ModuleValue) ([]byte, error) {
	switch {
	case m.Version < versionWithIndex || m.Version > versionCBOR:
		return nil, m.Unsupported()
	case len(m.Items) == 0, m.Items[0].Kind != rdb.ItemText:
		return nil, errBadValue
	case len(m.Items) > 1 && m.Version != versionWithIndex:
		return nil, errBadValue
	case m.Version == versionCBOR:
		return cborToJSON(m.Items[0].Text)
	}
	return m.Items[0].Text, nil
}

// sameDocument implements Type.Equal. It ignores the format version and the order of object
// members.
func sameDocument(a, b *rdb.Value) bool {
	x, errX := parseModule(a.Module)
	y, errY := parseModule(b.Module)
	return errX == nil && errY == nil && sameParsed(x, y)
}

// sameParsed compares two values produced by the parser. Unlike document.equal, it sorts the
// members instead of looking them up by name, because a parsed object has no index.
func sameParsed(a, b value) bool {
	if a.tag() != b.tag() || !a.isContainer() {
		return bytes.Equal(a, b)
	}
	children := func(v value) (all [][2]value) { // (name, value) pairs
		for rest := v.body(); len(rest) > 0; {
			var child [2]value
			if v.tag() == tagObject {
				child[0], rest = cut(rest)
			}
			child[1], rest = cut(rest)
			all = append(all, child)
		}
		// Array elements all have a nil name, so the stable sort preserves their order.
		slices.SortStableFunc(all, func(x, y [2]value) int { return bytes.Compare(x[0], y[0]) })
		return all
	}
	return slices.EqualFunc(children(a), children(b), func(x, y [2]value) bool {
		return bytes.Equal(x[0], y[0]) && sameParsed(x[1], y[1])
	})
}

// newDocument returns a document with an unlimited budget.
func newDocument() *document {
	b := unlimited()
	return &document{budget: b, scratch: scratch{budget: b}}
}
