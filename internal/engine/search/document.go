package search

import (
	"cmp"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/json"
)

// document implements index.Document, through which the search index reads the fields of a hash or
// a JSON value. The value is pinned, so it does not change while it is being read and no lock is
// needed. Expired hash fields are hidden.
type document struct {
	elements store.Collection
	json     json.Reader
	now      int64 // time used for expiry, in Unix ms
	readResult
}

// readResult is the result of reading a document.
type readResult struct {
	found bool
	// deadline is the earliest expiry time of the key and the fields that were read. At that time,
	// the document may change without being written. Zero means that nothing expires.
	deadline int64
	// lastExpiry is the latest expiry time that has hidden the key or a field, or zero.
	lastExpiry int64
	work       int64 // work spent evaluating JSONPaths
	err        error // set if a JSONPath failed, so values may be missing
}

// documents pools document structs so that their buffers can be reused.
var documents = sync.Pool{New: func() any { return new(document) }}

// readDocument calls use with the document for a stored key (a key with its database prefix). The
// document is valid only during the call. It does not call use if the key is absent or has expired
// as of now.
func (x *tables) readDocument(r *replica, key []byte, now int64, use func(index.Document)) readResult {
	if r.tracker == nil {
		return readResult{}
	}
	pinned := r.tracker.Read(key)
	if pinned == nil {
		return readResult{}
	}
	defer pinned.Release()
	if command.Expired(pinned.ExpireAt, now) {
		return readResult{lastExpiry: pinned.ExpireAt}
	}
	d := documents.Get().(*document)
	defer documents.Put(d)
	d.now = now
	d.readResult = readResult{deadline: pinned.ExpireAt}
	d.json.Limits = x.data.ReadLimits()
	d.elements.View(&pinned.Entry)
	// A hash exists as long as any of its fields does, so it is enough to find one live field and
	// track its expiry.
	for i := 0; i < d.elements.Len() && !d.found; i++ {
		d.found = d.isLive(d.elements.At(i))
	}
	if d.found {
		use(d)
	}
	return d.readResult
}

// endJSON records the work and error from the last call to the JSON reader, and reports whether
// that call succeeded.
func (d *document) endJSON() bool {
	work, err := d.json.Result()
	d.work += work
	d.err = cmp.Or(d.err, err)
	return err == nil
}

// isLive reports whether a field is unexpired. If so, it lowers the document's deadline to the
// field's expiry time.
func (d *document) isLive(field store.Element) bool {
	if command.Expired(field.ExpireAt, d.now) {
		d.lastExpiry = max(d.lastExpiry, field.ExpireAt)
		return false
	}
	if field.ExpireAt != 0 && (d.deadline == 0 || field.ExpireAt < d.deadline) {
		d.deadline = field.ExpireAt
	}
	return true
}

// valueKinds maps JSON value types to index value kinds. It must not be modified.
var valueKinds = [...]index.ValueKind{
	json.Null: index.Null, json.Boolean: index.Bool, json.Number: index.Number,
	json.String: index.String, json.Array: index.Array, json.Object: index.Object,
}

// Values implements index.Document.
func (d *document) Values(path string, visit func(index.Value)) {
	if d.elements.Kind() == store.KindDocument {
		d.json.Select(&d.elements, path, func(valueType json.ValueType, text []byte) {
			visit(index.Value{Kind: valueKinds[valueType], Bytes: text})
		})
		if !d.endJSON() {
			// An object is not valid for any field type, so the index counts the document as an
			// indexing failure.
			visit(index.Value{Kind: index.Object})
		}
		return
	}
	if field, ok := d.elements.Get([]byte(path)); ok && d.isLive(field) {
		visit(index.Value{Kind: index.String, Bytes: field.Value})
	}
}

// Fields implements index.Document.
func (d *document) Fields(visit func(name, value []byte)) {
	if d.elements.Kind() == store.KindDocument {
		visit([]byte("$"), d.json.Text(&d.elements))
		d.endJSON()
		return
	}
	for _, field := range d.elements.From(0) {
		if d.isLive(field) {
			visit(field.Key, field.Value)
		}
	}
}
