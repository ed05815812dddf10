package search

import (
	"cmp"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/json"
)

// document is an index.Document on a pinned hash or JSON value.
type document struct {
	elements store.Collection
	json     json.Reader
	now      int64 // the time by which expiry is judged, in unix ms
	reading
}

// reading is the result of reading a document.
type reading struct {
	found bool
	// deadline is when the key, or a field that has been read, expires; 0: never. So the document may change then.
	deadline int64
	work     int64 // of JSONPaths
	err      error // a JSONPath has failed, so the caller may have missed values
}

// documents holds unused documents, for their buffers.
var documents = sync.Pool{New: func() any { return new(document) }}

// readDocument calls use with the document under a stored key, unless it is absent or has expired at now.
func (x *tables) readDocument(r *replica, key []byte, now int64, use func(index.Document)) reading {
	if r.tracker == nil {
		return reading{}
	}
	pinned := r.tracker.Read(key)
	if pinned == nil {
		return reading{}
	}
	defer pinned.Release()
	if command.Expired(pinned.ExpireAt, now) {
		return reading{}
	}
	d := documents.Get().(*document)
	defer documents.Put(d)
	d.now = now
	d.reading = reading{deadline: pinned.ExpireAt}
	d.json.Limits = x.data.ReadLimits()
	d.elements.View(&pinned.Entry)
	// A hash exists as long as any of its fields does, so it is enough to watch one.
	for i := 0; i < d.elements.Len() && !d.found; i++ {
		d.found = d.isLive(d.elements.At(i))
	}
	if d.found {
		use(d)
	}
	return d.reading
}

// endJSON records the result of a call of the JSON reader, and reports whether it succeeded.
func (d *document) endJSON() bool {
	work, err := d.json.Result()
	d.work += work
	d.err = cmp.Or(d.err, err)
	return err == nil
}

// isLive reports whether a field has not expired, and if so, includes it in the deadline.
func (d *document) isLive(field store.Element) bool {
	if command.Expired(field.ExpireAt, d.now) {
		return false
	}
	if field.ExpireAt != 0 && (d.deadline == 0 || field.ExpireAt < d.deadline) {
		d.deadline = field.ExpireAt
	}
	return true
}

// valueKinds translates the types of JSON values. Read only.
var valueKinds = [...]index.ValueKind{
	json.Null: index.Null, json.Boolean: index.Bool, json.Number: index.Number,
	json.String: index.String, json.Array: index.Array, json.Object: index.Object,
}

// Values implements index.Document.
func (d *document) Values(path string, visit func(index.Value)) {
	if d.elements.Kind() == store.KindDocument {
		d.json.Select(&d.elements, path, func(of json.ValueType, text []byte) {
			visit(index.Value{Kind: valueKinds[of], Bytes: text})
		})
		if !d.endJSON() {
			visit(index.Value{Kind: index.Object}) // fits no field, so the index counts the document as a failure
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
